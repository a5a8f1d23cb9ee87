package diagnostics

// The macOS wording of the hints and details that Examine puts into its findings.
const (
	diskCheckTool    = "Disk Utility"
	setMTUCommand    = "ifconfig %s mtu %d"
	portOwnerCommand = "sudo lsof -nP -i :%d"
	otherPortHint    = "another listen: address"
	userspaceReason  = "the only mode on macOS"
)
