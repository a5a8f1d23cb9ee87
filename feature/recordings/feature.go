package recordings

import (
	"sync/atomic"
	"time"

	"warren/api/warren/recording/v1/recordingv1connect"
	"warren/fleet"
	"warren/fleet/outbox"
	"warren/internal/rpc"
	"warren/node/controller"
	"warren/node/host"
)

const (
	// recordingLane is the outbox lane that carries recordings from a device to the controllers.
	recordingLane fleet.Lane = "recordings"
	// laneMiB is how many MiB of recordings a device keeps, and so how much it can record without a
	// controller.
	laneMiB = 256
)

// Recordings is the state of the feature on one member. Call Feature on the zero value to set it
// up.
type Recordings struct {
	host      host.Host
	server    server
	keySharer keySharer
	// lastOpened caches the most recently opened recording, so that reading further or seeking need
	// not open it again.
	lastOpened atomic.Pointer[reader]
}

// Feature returns the parts, routes and outbox lane that recordings add to a node.
func (r *Recordings) Feature() host.Feature {
	return host.Feature{
		Open: func(h host.Host) {
			r.host = h
			r.server.host = &r.host
			r.keySharer.recordings = r
			r.keySharer.wakeup = make(chan struct{}, 1)
		},
		Parts: func() ([]host.Part, error) {
			return []host.Part{
				{Name: "recordings", On: host.OnController, Run: r.server.cleanupLoop, Problems: r.server.problems, Optional: true},
				{Name: "keys of recordings", Run: r.keySharer.run, Apply: r.keySharer.updateAdmins},
			}, nil
		},
		Local: func(l host.Local) []host.Route {
			return []host.Route{host.Service(rpc.Service(recordingv1connect.RegisterRecordingServiceHandler).Handler(service{r}, l.Options()))}
		},
		Controller: func() []controller.Route {
			path, handler := rpc.Service(recordingv1connect.RegisterRecordingStoreServiceHandler).Handler(&r.server, controller.BulkOptions()...)
			return []controller.Route{{Path: path, Access: controller.Admins, Handler: handler}}
		},
		Lanes: []controller.Lane{{
			// Every entry has more than 128 bytes, so MaxBytes is always reached before MaxEntries.
			// A backlog is sent at up to 2 MiB a second.
			Lane:    outbox.Lane{Name: recordingLane, MaxEntries: laneMiB << 20 / 128, MaxBytes: laneMiB << 20, BatchSize: 2 << 20, IdleRecheck: time.Hour, Lossless: true},
			Private: true,
			Receive: r.server.receiveBatch,
		}},
		Offboarding: host.Offboarding{Stage: host.AfterPolicy, Left: r.remainingRecordings},
	}
}
