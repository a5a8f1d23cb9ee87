package diagnostics

// Parts of findings that differ between systems.
const (
	diskCheck   = "Disk Utility"
	setMTU      = "ifconfig %s mtu %d"
	portUser    = "sudo lsof -nP -i :%d"
	otherPort   = "another listen: address"
	noInterface = "the only mode on macOS"
)
