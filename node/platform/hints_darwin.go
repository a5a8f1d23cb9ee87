package platform

// These commands appear in hints to the user, and differ between operating systems.
const (
	// StartSystemNode starts the node that uses the system-wide state folder.
	StartSystemNode = "sudo warren install --now"
	// RestartService restarts that node if it runs as a service.
	RestartService = "sudo launchctl kickstart -k system/warren"
	// EnterMesh and JoinHint name the command that adds a machine to a mesh.
	EnterMesh = "warren join LINK"
	JoinHint  = EnterMesh
)
