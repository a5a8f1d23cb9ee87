package metrics

import (
	"errors"
	"io/fs"

	"github.com/shirou/gopsutil/v4/disk"
)

// usageOnHost is usage that also finds a disk which is mounted below /tmp or /var/tmp. The service
// has such a mount in its list, but its private folders cover it.
func (cfg Config) usageOnHost(mount string) (*disk.UsageStat, error) {
	u, err := usage(mount)
	if !errors.Is(err, fs.ErrNotExist) || cfg.WithHostFiles == nil {
		return u, err
	}
	err = cfg.WithHostFiles(func() error {
		u, err = usage(mount)
		return err
	})
	return u, err
}
