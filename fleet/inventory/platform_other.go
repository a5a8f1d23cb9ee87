//go:build !windows

package inventory

func (m machine) detectPlatform() platform {
	if m.hasFile(macVersionFile) {
		return mac{m}
	}
	return m
}
