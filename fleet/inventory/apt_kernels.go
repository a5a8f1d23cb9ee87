package inventory

import (
	"context"
	"regexp"
	"slices"
	"strings"
)

// KernelVersion returns the kernel version that an apt package belongs to, such as "6.1.0-18" for
// linux-image-6.1.0-18-amd64. It returns "" for a package that is not tied to one kernel. The name
// patterns come from apt's setting VersionedKernelPackages.
func KernelVersion(name string) string {
	if !strings.HasPrefix(name, "linux-") && !strings.Contains(name, "-kernel-") && !strings.Contains(name, "-modules-") {
		return ""
	}
	return strings.TrimPrefix(regexp.MustCompile(`-\d+\.\d+\.\d+(-\d+)?`).FindString(name), "-")
}

// Unneeded returns the packages that "apt-get autoremove" would remove, except those of the running
// kernel. For other package managers it returns nil.
func (s Software) Unneeded(ctx context.Context) ([]string, error) {
	if a, ok := s.manager.(apt); ok {
		return a.unneededPackages(ctx)
	}
	return nil, nil
}

func (a apt) unneededPackages(ctx context.Context) (names []string, err error) {
	running := KernelVersion("linux-" + a.readText("/proc/sys/kernel/osrelease"))
	err = a.simulate(ctx, func(line []byte) {
		// A line that begins with "Remv" or "Purg" names a package that would be removed.
		if fields := strings.Fields(string(line)); len(fields) > 1 && (fields[0] == "Remv" || fields[0] == "Purg") && (running == "" || KernelVersion(fields[1]) != running) {
			names = append(names, fields[1])
		}
	}, "autoremove")
	return names, err
}

// countOldKernels returns the number of kernels that can be removed. apt always keeps two, so it is
// asked only if more are installed. A failure gives 0, since the list of updates is useful without
// this count.
func (a apt) countOldKernels(ctx context.Context) uint32 {
	countKernels := func(names []string) uint32 {
		var versions []string
		for _, name := range names {
			if v := KernelVersion(name); v != "" && !slices.Contains(versions, v) {
				versions = append(versions, v)
			}
		}
		return uint32(len(versions))
	}

	installed, _ := a.installedPackages(ctx)
	names := make([]string, len(installed))
	for i, p := range installed {
		names[i] = p.Name
	}
	if countKernels(names) <= 2 {
		return 0
	}

	names, _ = a.unneededPackages(ctx)
	return countKernels(names)
}
