package platform

// Commands for hints, which differ between systems.
const (
	// StartSystemNode starts the node of the system's folder.
	StartSystemNode = "sudo warren install --now"
	// RestartService restarts it where it is a service.
	RestartService = "sudo launchctl kickstart -k system/warren"
	// EnterMesh and JoinHint are how a machine comes into a mesh.
	EnterMesh = "warren join LINK"
	JoinHint  = EnterMesh
)
