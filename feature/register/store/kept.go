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

// RefreshPart returns the part that keeps a file of the state folder current on a technician's
// machine, for days on which the controllers cannot be reached. The part calls refresh as that
// technician at the interval every, and sooner after refresh has returned false or the
// controllers have come back. While no technician works from this machine, the part deletes the file
// and waits.
func (r *Register) RefreshPart(name string, every time.Duration, refresh func(context.Context) (done bool)) host.Part {
	const firstRetry = time.Second
	return host.Part{Name: name, Optional: true, Run: func(ctx context.Context) error {
		machine := &r.Host.Machine
		retryPause := firstRetry
		deleted := false
		for ctx.Err() == nil {
			changed := machine.View.Watch()
			if technician, _ := machine.Trust().TechnicianOfNode(machine.ID); !technician.Active(time.Now()) {
				if !deleted {
					r.Keep(name, nil)
				}
				deleted = true
				select {
				case <-ctx.Done():
				case <-changed:
				}
				continue
			}
			deleted = false
			before := r.contact()
			pause := every
			if done := refresh(caller.As(ctx, 0)); done {
				retryPause = firstRetry
			} else {
				pause = retryPause
				retryPause = min(2*retryPause, every)
			}
			for end := time.Now().Add(pause); time.Now().Before(end) && retry.Pause(ctx, time.Second); {
				if r.contact() != before {
					retryPause = firstRetry
					break
				}
			}
		}
		return nil
	}}
}

// contact changes when the controllers go or come back, when they were restored, and when
// their wait for members ends.
type contact struct {
	reachable bool
	restored  int64
	awaits    bool
}

func (r *Register) contact() contact {
	return contact{r.Host.Controllers.Reachable(), r.Host.Machine.Restored(), r.copy.current().awaitsMembers}
}

// Keep replaces a file of the state folder with a message, if a technician whose access has no end
// date works from this machine. Otherwise it deletes the file.
func (r *Register) Keep(name string, content proto.Message) {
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

// LoadKept reads what Keep has written. content stays empty where the file is missing or damaged.
func (r *Register) LoadKept(name string, content proto.Message) {
	if raw, err := os.ReadFile(r.Host.Machine.Files.Dir().Path(name)); err != nil || proto.Unmarshal(raw, content) != nil {
		proto.Reset(content)
	}
}
