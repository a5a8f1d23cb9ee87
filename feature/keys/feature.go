package keys

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"sync"
	"time"

	"warren/api/warren/v1/warrenv1connect"
	"warren/consensus/document"
	"warren/internal/retry"
	"warren/internal/rpc"
	"warren/node/caller"
	"warren/node/directory"
	"warren/node/documents"
	"warren/node/host"
	"warren/node/records"
)

type keys struct {
	caller    caller.Keys
	devices   *directory.Devices
	documents *documents.Client
	records   *records.Editor
	// changed has one where what admins see may be out of date.
	changed chan struct{}
	// changing is held while the key's file is replaced, and telling while its document is.
	changing, telling sync.Mutex
}

// Feature serves KeyService.
func Feature() host.Feature {
	k := &keys{changed: make(chan struct{}, 1)}
	return host.Feature{
		Open: func(h host.Host) {
			k.caller = h.Caller
			k.devices = h.Devices
			k.documents = h.Documents
			k.records = h.Records
		},
		Parts: func() ([]host.Part, error) {
			return []host.Part{{Name: "key protection", Run: k.run, Optional: true}}, nil
		},
		Local: func(l host.Local) []host.Route {
			return []host.Route{host.Service(rpc.Service(warrenv1connect.RegisterKeyServiceHandler).Handler(service{k}, l.Options()))}
		},
	}
}

// run tells the controllers what could not be told when the passphrase was set or removed.
func (k *keys) run(ctx context.Context) error {
	if _, err := k.caller.Files.Technician(); errors.Is(err, fs.ErrNotExist) {
		select {
		case <-ctx.Done():
			return nil
		case <-k.changed: // the recovery key has appointed somebody here, who has set a passphrase
		}
	}
	backoff := retry.Backoff{First: 2 * time.Second, Max: 10 * time.Minute}
	for retry.PauseOrWake(ctx, backoff.Next(), k.changed) {
		if k.tell(caller.As(ctx, 0)) != nil {
			continue
		}
		backoff.Reset()
		select {
		case <-ctx.Done():
		case <-k.changed:
		}
	}
	return nil
}

func (k *keys) tellLater() {
	select {
	case k.changed <- struct{}{}:
	default:
	}
}

// tellWait bounds one attempt to tell.
const tellWait = 5 * time.Second

// tell makes the technician's document say what is so.
func (k *keys) tell(ctx context.Context) error {
	k.telling.Lock()
	defer k.telling.Unlock()
	ctx, cancel := context.WithTimeout(ctx, tellWait)
	defer cancel()
	t, kept, err := k.caller.Kept(ctx)
	if err != nil {
		return err
	}
	stored, err := k.documents.Read(ctx, document.KeyProtection, &t.Name)
	switch said := bytes.Equal(stored.InForce().GetBody(), t.Key); {
	case err != nil || said == (kept.Sealed != nil):
	case said:
		_, err = k.documents.Delete(ctx, document.KeyProtection, t.Name)
	default:
		_, err = k.documents.Write(ctx, document.Draft{Kind: document.KeyProtection, Name: t.Name, Body: t.Key}, nil)
	}
	return err
}
