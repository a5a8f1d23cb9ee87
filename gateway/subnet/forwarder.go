package subnet

import (
	"errors"
	"log/slog"
	"net/netip"
	"reflect"
	"slices"
	"sync/atomic"

	"warren/gateway"
)

// ErrNoNft means that the nft program is not installed.
var ErrNoNft = errors.New("nft is not installed")

// Config is fixed for the life of a Forwarder.
type Config struct {
	// Device is the name of the tunnel's interface.
	Device string
	// Journal is the path of the file that lists the settings to undo after a crash.
	Journal string
	// Unconfined runs a function in a context in which /proc/sys is writable. If Unconfined is nil,
	// the function is called directly.
	Unconfined func(func() error) error
	Log        *slog.Logger
}

// Status is the current state of forwarding.
type Status struct {
	// Loaded is true if the plan serves something and the kernel is set up for it.
	Loaded bool
	// Err is the reason why the kernel could not be set up.
	Err error
	// Blocks lists the firewalls that drop forwarded packets.
	Blocks []Block
}

// Works reports whether the kernel is set up and no firewall on this machine is known to drop
// forwarded packets.
func (s Status) Works() bool { return s.Loaded && len(s.Blocks) == 0 }

// Forwarder converges the kernel to a plan. It costs nothing while the plan is empty.
type Forwarder struct {
	cfg Config
	// want is the latest plan, and is nil while that plan serves nothing.
	want   atomic.Pointer[kernelPlan]
	status atomic.Pointer[Status]
	wake   chan struct{}
}

// kernelPlan is the part of a gateway.Plan that concerns the kernel.
type kernelPlan struct {
	routes        []gateway.Route
	overlay, exit []netip.Prefix
	tunnelSources []netip.Prefix // source prefixes that belong in the tunnel, guarded against spoofing
}

// New returns a Forwarder. It does not touch the kernel until Run is called.
func New(cfg Config) *Forwarder {
	if cfg.Unconfined == nil {
		cfg.Unconfined = func(f func() error) error { return f() }
	}
	f := &Forwarder{cfg: cfg, wake: make(chan struct{}, 1)}
	f.status.Store(&Status{})
	return f
}

// Apply hands a plan to Run, and does not wait for the plan to take effect.
func (f *Forwarder) Apply(p gateway.Plan) {
	if plan := newKernelPlan(p); !reflect.DeepEqual(f.want.Swap(plan), plan) {
		f.wakeRun()
	}
}

// Status returns the latest status without blocking.
func (f *Forwarder) Status() Status { return *f.status.Load() }

func (f *Forwarder) wakeRun() {
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// newKernelPlan returns nil if p serves nothing. A plan with only clients is not empty: clients
// need no forwarding, but their addresses have to be guarded against spoofing.
func newKernelPlan(p gateway.Plan) *kernelPlan {
	plan := &kernelPlan{overlay: p.Overlay, exit: p.Exit, tunnelSources: slices.Concat(p.Overlay, p.Virtual)}
	for _, r := range p.Routes {
		if !r.Prefix.Addr().IsLoopback() {
			plan.routes = append(plan.routes, gateway.Route{Prefix: r.Prefix, Virtual: r.Virtual})
		}
	}

	if len(plan.routes)+len(plan.exit)+len(p.Clients) == 0 {
		return nil
	}
	return plan
}
