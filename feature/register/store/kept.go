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

// Keeping is the part that keeps a file for bad days current on a technician's machine. It calls
// refresh as that technician, every so often, and sooner after it has failed. On other machines it
// only waits for a technician.
func (r *Register) Keeping(name string, every time.Duration, refresh func(context.Context) (done bool)) host.Part {
	const soon = 5 * time.Second
	return host.Part{Name: name, Optional: true, Run: func(ctx context.Context) error {
		m := &r.Host.Machine
		for pause, gone := soon, false; ctx.Err() == nil; {
			changed := m.View.Watch()
			if t, ok := m.Trust().TechnicianOfNode(m.ID); !ok || t.Revoked || t.Ended(time.Now()) {
				if !gone {
					r.Keep(name, nil)
				}
				gone = true
				select {
				case <-ctx.Done():
				case <-changed:
				}
			} else {
				gone = false
				if refresh(caller.As(ctx, 0)) {
					pause = soon
					retry.Pause(ctx, every)
				} else {
					retry.Pause(ctx, pause)
					pause = min(2*pause, every)
				}
			}
		}
		return nil
	}}
}

// Keep replaces a file of the state folder with a message. It deletes the file instead, unless a
// technician works from this machine whose access has no end.
func (r *Register) Keep(name string, content proto.Message) {
	m := &r.Host.Machine
	path := m.Files.Dir().Path(name)
	raw, err := proto.Marshal(content)
	if t, ok := m.Trust().TechnicianOfNode(m.ID); !ok || t.Revoked || !t.NotAfter.IsZero() {
		err = os.Remove(path)
	} else if err == nil {
		err = disk.Replace(path, raw, 0o600, disk.SyncFile)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !disk.Unwritable(err) { // the node reports the latter
		m.Log.Warn("a copy for use without controllers was not saved", "file", name, "error", err)
	}
}

// LoadKept reads what Keep has written. content stays empty where the file is missing or damaged.
func (r *Register) LoadKept(name string, content proto.Message) {
	if raw, err := os.ReadFile(r.Host.Machine.Files.Dir().Path(name)); err != nil || proto.Unmarshal(raw, content) != nil {
		proto.Reset(content)
	}
}
