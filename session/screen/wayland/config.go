package wayland

// Config says how a Backend starts its helper processes, which capture a desktop as its user.
type Config struct {
	// Helper is the command that starts this binary so that it calls RunHelper: the path, the
	// process name, and further arguments.
	Helper []string
	// HostFiles gives helpers the view of the file system that process 1 has. Set it if a service
	// manager hides files from the node.
	HostFiles bool
	// HeldFolder holds the records of the keys that are down on X displays; see x11.Config.Folder.
	HeldFolder string
}
