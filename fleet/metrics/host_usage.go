package metrics

import (
	"errors"
	"io/fs"

	"github.com/shirou/gopsutil/v4/disk"
)

// readUsageOnHost is like readUsage, but also measures a disk that is mounted below /tmp or
// /var/tmp. The node's service sees such a mount in its list of mounts, but its own private /tmp
// and /var/tmp hide the mount point.
func (cfg Config) readUsageOnHost(mount string) (*disk.UsageStat, error) {
	u, err := readUsage(mount)
	if !errors.Is(err, fs.ErrNotExist) || cfg.WithHostFiles == nil {
		return u, err
	}

	err = cfg.WithHostFiles(func() error {
		u, err = readUsage(mount)
		return err
	})
	return u, err
}
