package platform

// These commands appear in hints to the user, and differ between operating systems.
const (
	// StartSystemNode starts the node that uses the system-wide state folder.
	StartSystemNode = "sudo warren up"
	// RestartService restarts that node if it runs as a service.
	RestartService = "sudo systemctl restart warren"
	// EnterMesh and JoinHint name the commands that add a machine to a mesh.
	EnterMesh = "warren init --name MESH or warren join LINK"
	JoinHint  = "warren init --name MESH, or warren join LINK"
)
