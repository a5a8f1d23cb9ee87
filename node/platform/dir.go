package platform

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"warren/node/fault"
)

// Dir is the absolute path of one node's state folder. Most of its methods return the path of an
// entry in it. A "state file" is written by WriteFile, with a checksum and a previous generation.
type Dir string

// Path returns the path of name inside the folder.
func (d Dir) Path(name ...string) string {
	return filepath.Join(append([]string{string(d)}, name...)...)
}

// NodeKey is the state file, of mode 0600, with the machine's identity key.
func (d Dir) NodeKey() string { return d.Path("node.key") }

// TechnicianKey is the state file, of mode 0600, with the key of the technician who works from this
// node. Most nodes have none.
func (d Dir) TechnicianKey() string { return d.Path("technician.key") }

// Recovery is the human-readable file in which "warren init" saves the recovery key.
func (d Dir) Recovery() string { return d.Path("recovery.txt") }

// ControllerBackups is the folder with the encrypted backups that controllers have left with this
// member. It outlasts leaving the mesh, since a machine has to leave before it can restore one.
func (d Dir) ControllerBackups() string { return d.Path("controller-backups") }

// Socket is the socket on which the daemon listens. On Windows the path identifies a named pipe.
func (d Dir) Socket() string { return d.Path("warren.sock") }

// HolderSocket is the socket of the holder, the process that keeps terminals open while the node
// restarts. On Windows it is a file with the name of its pipe. Removing it ends the terminals.
func (d Dir) HolderSocket() string { return d.Path("holder.sock") }

// Config is the optional configuration file.
func (d Dir) Config() string { return d.Path("warren.yaml") }

// Demo is a marker file that exists if the node belongs to a demo. Such a node shares its machine
// with the other nodes and with the person who is trying them out.
func (d Dir) Demo() string { return d.Path("demo") }

// Raft is a controller's folder for its log and snapshots.
func (d Dir) Raft() string { return d.Path("raft") }

// Fleet returns a path in the folder for this machine's monitoring reports and, on a controller,
// the reports of all machines.
func (d Dir) Fleet(name ...string) string { return d.Path(append([]string{"fleet"}, name...)...) }

// Tickets is a controller's folder with a file for each of the help desk's tickets.
func (d Dir) Tickets() string { return d.Fleet("tickets") }

// Notifications is a controller's journal of the messages that it has sent. The telemetry program
// writes it.
func (d Dir) Notifications() string { return d.Fleet("telemetry", "notify", "notifications.jsonl") }

// Catalog is a controller's folder with the inventories and events of all devices.
func (d Dir) Catalog() string { return d.Fleet("catalog") }

// Held is a folder that records which keyboard keys are pressed in remote desktop sessions, so that
// they can be released if the node crashes.
func (d Dir) Held() string { return d.Path("held") }

// View is the state file with this node's last verified view of the mesh.
func (d Dir) View() string { return d.Path("view") }

// Logs returns a path in the log folder, which a service uses if its service manager keeps no log.
func (d Dir) Logs(name ...string) string { return d.Path(append([]string{"logs"}, name...)...) }

func (d Dir) lockPath() string { return d.Path("warren.lock") }

// acceptTimeout is how long a local daemon may take to accept a connection.
const acceptTimeout = 2 * time.Second

// Answers reports whether a daemon accepts connections on the folder's socket.
func (d Dir) Answers() bool { return slices.ContainsFunc(d.socketPaths(), isListening) }

// socketPaths returns the sockets on which the daemon may listen: in the folder or, if that is not
// writable, on an in-memory file system.
func (d Dir) socketPaths() []string { return append([]string{d.Socket()}, d.fallbackSockets()...) }

func isListening(socket string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), acceptTimeout)
	defer cancel()

	conn, err := dialPath(ctx, socket)
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}

// StateDir chooses the state folder. It prefers flag, then $WARREN_STATE, then the system-wide
// folder if this user is root or a daemon listens there, and finally the user's own folder. It
// creates nothing, and the folder need not exist.
func StateDir(flag string) (Dir, error) { return chooseStateDir(flag, currentEnvironment()) }

// System reports whether d is the system-wide state folder.
func (d Dir) System() bool { return samePath(string(d), string(SystemDir())) }

func currentEnvironment() environment {
	return environment{getenv: os.Getenv, home: os.UserHomeDir, isRoot: isElevated(), isListening: isListening}
}

// environment holds the inputs to the choice of a state folder.
type environment struct {
	getenv      func(string) string
	home        func() (string, error)
	isRoot      bool
	isListening func(socket string) bool
}

func chooseStateDir(flag string, env environment) (Dir, error) {
	for _, given := range []string{flag, env.getenv("WARREN_STATE")} {
		if given == "" {
			continue
		}
		abs, err := filepath.Abs(given)
		if err != nil {
			return "", fault.New(fault.Invalid, "state folder %q: %w", given, err)
		}
		return Dir(abs), nil
	}

	system := systemDir(env.getenv)
	if env.isRoot || slices.ContainsFunc(system.socketPaths(), env.isListening) {
		return system, nil
	}

	userFolder, err := userDir(env)
	if err != nil {
		return "", fault.New(fault.Invalid, "no state folder: %w", err).Try("--state DIR")
	}
	return userFolder, nil
}

// Missed reports whether the user has probably forgotten sudo: d is the user's own folder and has
// no node, while the system-wide folder has one.
func Missed(d Dir) bool {
	return missedSystemNode(d, currentEnvironment(), func(d Dir) bool {
		_, err := os.Stat(d.Path("member"))   // exists once the node has joined a mesh
		return err == nil || mayHideFile(err) // on Windows, an unreadable folder may have the file
	})
}

func missedSystemNode(d Dir, env environment, hasNode func(Dir) bool) bool {
	userFolder, err := userDir(env)
	isUserDir := err == nil && !env.isRoot && d == userFolder
	return isUserDir && !hasNode(userFolder) && hasNode(systemDir(env.getenv))
}

// SystemDir returns the system-wide state folder, which the machine's service uses. It is the same
// for every user.
func SystemDir() Dir { return systemDir(os.Getenv) }
