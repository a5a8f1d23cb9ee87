//go:build !linux

package wake

// systemTable is empty here, so that hosts need a signed MAC address.
func systemTable() table { return nil }
