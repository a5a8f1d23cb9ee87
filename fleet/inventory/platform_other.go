//go:build !windows

package inventory

func (m machine) platform() platform {
	if m.has(macVersionFile) {
		return mac{m}
	}
	return m
}
