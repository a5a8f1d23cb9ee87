package shell

// Verb is what grants and offers call this kind.
const Verb = "shell"

// Kind serves shells on this device.
type Kind struct {
	hostFiles bool
	terminals *Terminals
	device    func() string
	helper    []string
}

// Option changes how a Kind serves.
type Option func(*Kind)

// HostFiles is for a node that a service manager lets see a part of the files
// only: its shells see what the system's first process sees (Linux).
func HostFiles(k *Kind) { k.hostFiles = true }

// Named tells what this machine is called in the mesh, for hints.
func Named(name func() string) Option { return func(k *Kind) { k.device = name } }

// Holding lets terminals outlive their sessions, where that is asked for.
func Holding(ts *Terminals) Option { return func(k *Kind) { k.terminals = ts } }

// PAM gives programs a PAM session, where the node is root on Linux. helper starts this
// program so that it calls RunHelper: its path and its name.
func PAM(helper []string) Option { return func(k *Kind) { k.helper = helper } }

// New makes the kind.
func New(options ...Option) *Kind {
	k := &Kind{device: func() string { return "DEVICE" }}
	for _, o := range options {
		o(k)
	}
	return k
}

// Verb implements session.Kind.
func (*Kind) Verb() string { return Verb }
