package inventory

import (
	"context"
	"regexp"
	"slices"
	"strings"
)

// KernelVersion is "6.1.0-18" for a package of apt that belongs to that one kernel, such as
// linux-image-6.1.0-18-amd64, and empty for any other. The names come from apt's setting
// VersionedKernelPackages.
func KernelVersion(name string) string {
	if !strings.HasPrefix(name, "linux-") && !strings.Contains(name, "-kernel-") && !strings.Contains(name, "-modules-") {
		return ""
	}
	return strings.TrimPrefix(regexp.MustCompile(`-\d+\.\d+\.\d+(-\d+)?`).FindString(name), "-")
}

// Unneeded returns the packages that apt marks as removable, without those of the running
// kernel. Other package managers give none.
func (s Software) Unneeded(ctx context.Context) ([]string, error) {
	if a, ok := s.manager.(apt); ok {
		return a.unneeded(ctx)
	}
	return nil, nil
}

func (a apt) unneeded(ctx context.Context) (names []string, err error) {
	running := KernelVersion("linux-" + a.text("/proc/sys/kernel/osrelease"))
	err = a.simulate(ctx, func(line []byte) {
		if f := strings.Fields(string(line)); len(f) > 1 && (f[0] == "Remv" || f[0] == "Purg") && (running == "" || KernelVersion(f[1]) != running) {
			names = append(names, f[1])
		}
	}, "autoremove")
	return names, err
}

// oldKernels counts those that can be removed. apt keeps two, so it is not asked where
// there are no more. The updates are known without the count, so a failure gives 0.
func (a apt) oldKernels(ctx context.Context) uint32 {
	kernels := func(names []string) uint32 {
		var versions []string
		for _, name := range names {
			if v := KernelVersion(name); v != "" && !slices.Contains(versions, v) {
				versions = append(versions, v)
			}
		}
		return uint32(len(versions))
	}
	all, _ := a.installed(ctx)
	names := make([]string, len(all))
	for i, p := range all {
		names[i] = p.Name
	}
	if kernels(names) <= 2 {
		return 0
	}
	names, _ = a.unneeded(ctx)
	return kernels(names)
}
