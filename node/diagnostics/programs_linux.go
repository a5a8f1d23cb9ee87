package diagnostics

import (
	"cmp"

	"warren/internal/executable"
	"warren/node/platform"
	"warren/session/detach"
)

// Programs checks that this process has a place from which helper programs may run. With hostFiles it
// also checks the host's mounts, from which restic runs, and whose options a service's do not follow.
func Programs(dir platform.Dir, hostFiles bool) []Finding {
	err := executable.Check(string(dir))
	if hostFiles {
		enterErr := detach.Files(func() error {
			err = cmp.Or(err, executable.Check(string(dir)))
			return nil
		})
		if enterErr != nil {
			return []Finding{wrong("programs", "run the node as root with the unit of warren install, or without --host-files",
				"terminals, jobs and backups cannot leave the node's confinement: %v", enterErr)}
		}
	}

	if err != nil {
		return []Finding{wrong("programs", "sysctl vm.memfd_noexec=1, or mount "+string(dir)+" with exec; then restart the node",
			"the helper programs for history, alerts, polling, backups and video cannot run: %v", err)}
	}
	return []Finding{good("programs", "helper programs can run on this machine")}
}
