package metrics

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/shirou/gopsutil/v4/disk"
)

func TestAMacsPurgeableSpaceIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var printed string
		fakeStatfs := func(string) (*disk.UsageStat, error) { return &disk.UsageStat{Total: 500, Used: 475, Free: 25}, nil }
		measure := withPurgeableSpace(fakeStatfs, func() string { return printed })
		for _, c := range []struct {
			after          time.Duration
			mount, printed string
			free           uint64
		}{
			{0, macDataVolume, "200\n", 200},
			{0, "/", "200\n", 25},
			{time.Minute, macDataVolume, "100\n", 200},
			{capacityInterval, macDataVolume, "100\n", 100},
			{capacityInterval, macDataVolume, "undefined\n", 25},
			{capacityInterval, macDataVolume, "0\n", 25},
			{capacityInterval, macDataVolume, "501\n", 25},
		} {
			time.Sleep(c.after)
			printed = c.printed
			if u, err := measure(c.mount); err != nil || u.Free != c.free || u.Used != 500-c.free {
				t.Errorf("%+v: got %v and %v", c, u, err)
			}
		}
	})
}
