package platform

// Commands for hints, which differ between systems.
const (
	// StartSystemNode starts the node of the system's folder.
	StartSystemNode = "sudo warren up"
	// RestartService restarts it where it is a service.
	RestartService = "sudo systemctl restart warren"
	// EnterMesh and JoinHint are how a machine comes into a mesh.
	EnterMesh = "warren init --name MESH or warren join LINK"
	JoinHint  = "warren init --name MESH, or warren join LINK"
)
