package kind

import (
	"context"
	"time"

	agentlessv1 "warren/api/warren/agentless/v1"
)

// DeviceSet is the Prober of a broker or an account, which has sensors or VMs behind it. Its Poll
// checks the broker or account itself: an error makes the source offline and all its devices
// unknown.
//
// A DeviceSet registers its devices in Source.Devices, and the scheduler calls Read whenever a
// device is to be reported. All methods but Poll may be called from any goroutine, also during a
// poll.
type DeviceSet interface {
	Prober
	// Read fills r with the device's current state, without I/O. It returns each event only once.
	// The caller keeps and changes r.Inventory, so Read must put no shared memory into it.
	Read(key string, r *Reading) Status
	// Recall passes in the controllers' record of a device, which may be new to this poller. Recall
	// is called at any time and repeatedly. A controller can forge the record, so the record must
	// never cause a command.
	Recall(known *agentlessv1.KnownDevice)
	// Carry carries out an order, and returns a sentence that says what was done. It may block
	// until ctx ends. Only a few hundred calls run at once, so Carry returns Suspended instead of
	// blocking for long.
	Carry(ctx context.Context, o Order) (string, error)
}

// Listener is a DeviceSet that keeps a connection open.
type Listener interface {
	// Listen connects, and reconnects after a failure, until ctx ends. The first Poll waits for the
	// outcome of the first attempt to connect.
	Listen(ctx context.Context)
}

// Status is the state of one device of a device set.
type Status struct {
	// Name is the device's name at the source.
	Name string
	// NameUnconfirmed means that Name comes only from a controller, so no command may rely on it.
	NameUnconfirmed bool
	State           agentlessv1.PollState
	Reason          string
	// LastHeard is when a sensor last sent something, or zero if that is not known.
	LastHeard time.Time
	// Stopped means that the device is offline because somebody has stopped it.
	Stopped bool
	Address string
}

// Order is one job's work for one device.
type Order struct {
	// Action is one of the kind's actions, and Key is the device's key.
	Action, Key string
	// Args and Options belong to the job's action. Package fleet/job describes them.
	Args    []string
	Options map[string]string
	// Sent means that the command may have been sent before a restart. Carry must not send the
	// command again, and only finds out its outcome.
	Sent bool
	// Record writes to disk whether the command may have been sent. Carry calls Record with true
	// before sending, and does not send if Record fails. Once Carry knows that the command has not
	// arrived, it calls Record with false and may send again.
	Record func(ctx context.Context, sent bool) error
	// Wake resumes an order that is suspended or is about to be. It does not block, and may be
	// called at any time and with locks held.
	Wake func()
}

// Suspended is the error that Carry returns in order to wait without a goroutine, whose stack would
// take more memory than the device does. The error is itself the function that continues the order.
//
// The scheduler calls the function once, after Order.Wake or when Carry's context has ended, and
// passes that same context. While the context lasts, the function may return Suspended again.
type Suspended func(context.Context) (string, error)

func (Suspended) Error() string { return "it was still waiting" }
