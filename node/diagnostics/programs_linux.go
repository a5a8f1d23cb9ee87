package diagnostics

import (
	"cmp"

	"warren/internal/executable"
	"warren/node/platform"
	"warren/session/detach"
)

// Programs checks that this process has a location from which it may execute helper programs. With
// hostFiles it also checks the host's mounts, because restic runs from those, and their options can
// differ from the mount options inside the service.
func Programs(dir platform.Dir, hostFiles bool) []Finding {
	err := executable.Check(string(dir))
	if hostFiles {
		enterErr := detach.Files(func() error {
			err = cmp.Or(err, executable.Check(string(dir)))
			return nil
		})
		if enterErr != nil {
			return []Finding{problemFinding("programs", "run the node as root with the unit of warren install, or without --host-files",
				"terminals, jobs and backups cannot leave the node's confinement: %v", enterErr)}
		}
	}

	if err != nil {
		return []Finding{problemFinding("programs", "sysctl vm.memfd_noexec=1, or mount "+string(dir)+" with exec; then restart the node",
			"the helper programs for history, alerts, polling, backups and video cannot run: %v", err)}
	}
	return []Finding{okFinding("programs", "helper programs can run on this machine")}
}
