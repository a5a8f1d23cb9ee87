package store

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"time"

	"google.golang.org/protobuf/proto"

	"warren/internal/disk"
	"warren/internal/retry"
	"warren/node/caller"
	"warren/node/host"
)

// RefreshPart returns a background task that keeps a cache file in the state folder current, for
// use when the controllers cannot be reached.
//
// On a technician's machine, the task calls refresh once per interval, with that technician as the
// caller. It calls sooner if refresh has returned false, or if the controllerStatus has changed.
// While no technician works from this machine, the task deletes the file and waits.
func (r *Register) RefreshPart(fileName string, interval time.Duration, refresh func(context.Context) (done bool)) host.Part {
	const firstRetry = time.Second
	return host.Part{Name: fileName, Optional: true, Run: func(ctx context.Context) error {
		machine := &r.Host.Machine
		retryPause := firstRetry
		deleted := false
		for ctx.Err() == nil {
			changed := machine.View.Watch()
			if technician, _ := machine.Trust().TechnicianOfNode(machine.ID); !technician.Active(time.Now()) {
				if !deleted {
					r.SaveCache(fileName, nil)
				}
				deleted = true
				select {
				case <-ctx.Done():
				case <-changed:
				}
				continue
			}

			deleted = false
			statusBefore := r.controllerStatus()
			pause := interval
			// User 0, root, may act as this machine's technician.
			if done := refresh(caller.As(ctx, 0)); done {
				retryPause = firstRetry
			} else {
				pause = retryPause
				retryPause = min(2*retryPause, interval)
			}

			// Sleep for the pause, but check every second whether the controllers' status has
			// changed.
			for end := time.Now().Add(pause); time.Now().Before(end) && retry.Pause(ctx, time.Second); {
				if r.controllerStatus() != statusBefore {
					retryPause = firstRetry
					break
				}
			}
		}
		return nil
	}}
}

// controllerStatus is a comparable summary of the controllers. It changes when they become
// reachable or unreachable, when they are restored, and when they stop waiting for members after a
// restore.
type controllerStatus struct {
	reachable     bool
	restoredAt    int64
	awaitsMembers bool
}

func (r *Register) controllerStatus() controllerStatus {
	return controllerStatus{r.Host.Controllers.Reachable(), r.Host.Machine.Restored(), r.copy.latestSnapshot().awaitsMembers}
}

// SaveCache writes content to the named file in the state folder, if a technician whose access has
// no end date works from this machine. On any other machine it deletes the file.
func (r *Register) SaveCache(name string, content proto.Message) {
	machine := &r.Host.Machine
	path := machine.Files.Dir().Path(name)
	raw, err := proto.Marshal(content)
	if technician, ok := machine.Trust().TechnicianOfNode(machine.ID); !ok || technician.Revoked || !technician.NotAfter.IsZero() {
		err = os.Remove(path)
	} else if err == nil {
		err = disk.Replace(path, raw, 0o600, disk.SyncFile)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !disk.Unwritable(err) { // the node itself reports an unwritable disk
		machine.Log.Warn("a copy for use without controllers was not saved", "file", name, "error", err)
	}
}

// LoadCache reads a file that SaveCache has written into content. It leaves content empty if the
// file is missing or damaged.
func (r *Register) LoadCache(name string, content proto.Message) {
	if raw, err := os.ReadFile(r.Host.Machine.Files.Dir().Path(name)); err != nil || proto.Unmarshal(raw, content) != nil {
		proto.Reset(content)
	}
}
