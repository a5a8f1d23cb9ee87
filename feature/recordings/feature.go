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
	lane fleet.Lane = "recordings"
	// laneMiB is how much a device keeps, and so how much it can record without a controller.
	laneMiB = 256
)

// Recordings is the feature on one member. The zero value is ready for Feature.
type Recordings struct {
	host   host.Host
	keeper keeper
	keys   keyPasser
	// played is the recording that was opened last, so that reading on and seeking need not open it again.
	played atomic.Pointer[reader]
}

// Feature is what recordings add to a node.
func (r *Recordings) Feature() host.Feature {
	return host.Feature{
		Open: func(h host.Host) {
			r.host = h
			r.keeper.host = &r.host
			r.keys.recordings = r
			r.keys.due = make(chan struct{}, 1)
		},
		Parts: func() ([]host.Part, error) {
			return []host.Part{
				{Name: "recordings", On: host.OnController, Run: r.keeper.run, Problems: r.keeper.problems, Optional: true},
				{Name: "keys of recordings", Run: r.keys.run, Apply: r.keys.apply},
			}, nil
		},
		Local: func(l host.Local) []host.Route {
			return []host.Route{host.Service(rpc.Service(recordingv1connect.RegisterRecordingServiceHandler).Handler(service{r}, l.Options()))}
		},
		Controller: func() []controller.Route {
			path, handler := rpc.Service(recordingv1connect.RegisterRecordingStoreServiceHandler).Handler(&r.keeper, controller.BulkOptions()...)
			return []controller.Route{{Path: path, Access: controller.Admins, Handler: handler}}
		},
		Lanes: []controller.Lane{{
			// An entry has over 128 bytes, so the bytes are the limit. A backlog is sent at up to 2 MiB a second.
			Lane:    outbox.Lane{Name: lane, MaxEntries: laneMiB << 20 / 128, MaxBytes: laneMiB << 20, Batch: 2 << 20, Quiet: time.Hour, Lossless: true},
			Private: true,
			Receive: r.keeper.receive,
		}},
		Offboarding: host.Offboarding{Stage: host.AfterPolicy, Left: r.left},
	}
}
