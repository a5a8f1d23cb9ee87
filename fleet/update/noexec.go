package update

import "warren/internal/executable"

// allowPackageScripts wraps a dpkg command so that it also works if /var is mounted noexec. dpkg
// runs a package's scripts from its database folder, and would otherwise leave warren half
// installed. The wrapper allows programs in that folder, but only within the mount namespace of
// this one command.
func (h host) allowPackageScripts(dpkgCommand ...string) []string {
	database := h.path("/var/lib/dpkg")
	if !executable.Noexec(database) {
		return dpkgCommand
	}

	const script = `mount --bind "$0" "$0" && mount -o remount,bind,exec "$0" && exec "$@"`
	return append([]string{"unshare", "--mount", "sh", "-c", script, database}, dpkgCommand...)
}
