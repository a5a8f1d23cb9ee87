package shell

// Verb is the name of this kind of session in the policy's grants and in session offers.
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

// HostFiles is the option for a node whose service manager restricts its view of the file system.
// Its shells then see the same files as process 1 (Linux only).
func HostFiles(k *Kind) { k.hostFiles = true }

// Named sets the function that returns this machine's name in the mesh, for hints in error
// messages.
func Named(name func() string) Option { return func(k *Kind) { k.device = name } }

// Holding lets terminals outlive their sessions, if the request asks for that.
func Holding(ts *Terminals) Option { return func(k *Kind) { k.terminals = ts } }

// PAM runs programs in a PAM session if the node is root on Linux. helper is the path and the name
// with which to start this binary, so that it calls RunHelper.
func PAM(helper []string) Option { return func(k *Kind) { k.helper = helper } }

// New returns a Kind with the given options.
func New(options ...Option) *Kind {
	k := &Kind{device: func() string { return "DEVICE" }}
	for _, o := range options {
		o(k)
	}
	return k
}

// Verb implements session.Kind.
func (*Kind) Verb() string { return Verb }
