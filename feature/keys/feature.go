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

// keys is the feature's state on one member.
type keys struct {
	caller    caller.Keys
	devices   *directory.Devices
	documents *documents.Client
	records   *records.Editor
	// publishNeeded wakes run when the technician's KeyProtection document may be out of date.
	publishNeeded chan struct{}
	// keyFileMu is held while the key's file is replaced, and publishMu while the KeyProtection
	// document is updated.
	keyFileMu, publishMu sync.Mutex
}

// Feature returns the feature that serves KeyService.
func Feature() host.Feature {
	k := &keys{publishNeeded: make(chan struct{}, 1)}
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

// run keeps the technician's KeyProtection document up to date. It retries with back-off if the
// document could not be published when the passphrase was set or removed.
func (k *keys) run(ctx context.Context) error {
	// A machine without a technician has nothing to publish, until the recovery key appoints one
	// there and that technician sets a passphrase.
	if _, err := k.caller.Files.Technician(); errors.Is(err, fs.ErrNotExist) {
		select {
		case <-ctx.Done():
			return nil
		case <-k.publishNeeded:
		}
	}

	backoff := retry.Backoff{First: 2 * time.Second, Max: 10 * time.Minute}
	for retry.PauseOrWake(ctx, backoff.Next(), k.publishNeeded) {
		// Act as root, whose user ID is 0.
		if k.publishProtection(caller.As(ctx, 0)) != nil {
			continue
		}

		backoff.Reset()
		select {
		case <-ctx.Done():
		case <-k.publishNeeded:
		}
	}
	return nil
}

func (k *keys) schedulePublish() {
	select {
	case k.publishNeeded <- struct{}{}:
	default:
	}
}

// publishTimeout limits one call of publishProtection.
const publishTimeout = 5 * time.Second

// publishProtection writes or deletes the technician's KeyProtection document, so that the document
// exists exactly if the key has a passphrase.
func (k *keys) publishProtection(ctx context.Context) error {
	k.publishMu.Lock()
	defer k.publishMu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()

	// Kept returns this machine's technician, and their key as it is stored on disk. The file's
	// Sealed field is set if the key has a passphrase.
	t, keyFile, err := k.caller.Kept(ctx)
	if err != nil {
		return err
	}

	stored, err := k.documents.Read(ctx, document.KeyProtection, &t.Name)
	switch isDeclared := bytes.Equal(stored.InForce().GetBody(), t.Key); {
	// Nothing is written if the read has failed, or if the document already agrees with the key's
	// file.
	case err != nil || isDeclared == (keyFile.Sealed != nil):
	case isDeclared:
		_, err = k.documents.Delete(ctx, document.KeyProtection, t.Name)
	default:
		_, err = k.documents.Write(ctx, document.Draft{Kind: document.KeyProtection, Name: t.Name, Body: t.Key}, nil)
	}
	return err
}
