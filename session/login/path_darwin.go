package login

// The PATH of a login, as the sshd of macOS has it. Root's must lack /usr/local/bin, which
// Homebrew gives to a user. Login shells add the folders of /etc/paths.
const (
	pathOfRoot = "/usr/bin:/bin:/usr/sbin:/sbin"
	pathOfUser = pathOfRoot
)
