package wayland

// Config says how helpers are started.
type Config struct {
	// Helper is how this program is started so that it calls RunHelper: its path, its name and
	// more arguments.
	Helper []string
	// HostFiles lets helpers see what the system's first process sees, where a service manager
	// hides files from the node.
	HostFiles bool
	// HeldFolder is x11.Config.Folder.
	HeldFolder string
}
