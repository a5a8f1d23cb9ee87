package osuser

// The wildcard "*" does not cover these privileged users. A policy's grant must name them, in
// exactly this spelling.
const (
	// Root stands for LocalSystem on Windows.
	Root = "root"
	// The Windows accounts LocalService and NetworkService may impersonate their clients, and so
	// can easily become LocalSystem.
	LocalService   = `NT AUTHORITY\LocalService`
	NetworkService = `NT AUTHORITY\NetworkService`
)

// CoveredByAny reports whether "*" in a grant's list of users includes name.
func CoveredByAny(name string) bool {
	isPrivileged := name == Root || name == LocalService || name == NetworkService
	return name != "" && !isPrivileged
}
