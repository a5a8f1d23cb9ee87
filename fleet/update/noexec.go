package update

import "warren/internal/executable"

// allowPackageScripts returns a command line with which dpkg also works on a noexec /var. dpkg runs a
// package's scripts from its database folder, and would leave warren half installed. The folder
// allows programs only in the mount namespace of this one command.
func (h host) allowPackageScripts(dpkg ...string) []string {
	database := h.path("/var/lib/dpkg")
	if !executable.Noexec(database) {
		return dpkg
	}
	const script = `mount --bind "$0" "$0" && mount -o remount,bind,exec "$0" && exec "$@"`
	return append([]string{"unshare", "--mount", "sh", "-c", script, database}, dpkg...)
}
