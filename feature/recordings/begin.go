package recordings

import (
	"crypto/ed25519"
	"errors"
	"fmt"
	"time"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/consensus/trust"
	"warren/fleet/outbox"
	"warren/internal/disk"
	"warren/mesh/identity"
	"warren/session"
	"warren/session/broker"
	"warren/session/recording"
)

// Begin starts the recording of a session on this machine. It implements broker.Config.Record.
func (r *Recordings) Begin(request session.Request, subject session.Subject) (broker.Recording, error) {
	machine := &r.host.Machine
	log := machine.Trust()
	self, _ := log.Device(machine.ID)
	header := &recordingv1.Header{
		Mesh: machine.Mesh[:], Session: request.ID.String(), Kind: subject.Kind, Resumes: subject.Resumes,
		Watches: subject.Watches, TakenFrom: subject.TakenFrom,
		Device: self.Name, Customer: identity.CustomerCode(self.Customer),
		Technician: request.Technician, OsUser: request.OSUser, Reason: request.Reason,
	}
	if request.Host != nil {
		header.Host = request.Host.String()
	}

	w, err := recording.Begin(recording.Config{Header: header, Key: machine.Key, Readers: adminNodeKeys(log), Put: r.putPiece})
	if err != nil { // return an untyped nil, not a nil pointer in an interface
		return nil, err
	}
	return w, nil
}

// putPiece adds a recording's header or chunk to the outbox. Its errors are worded for the
// technician.
func (r *Recordings) putPiece(piece []byte) error {
	switch err := r.host.Outbox.Put(recordingLane, piece); {
	case err == nil:
		return nil
	case errors.Is(err, outbox.ErrBacklog):
		return fmt.Errorf("the device holds %d MiB of recordings that no controller has taken; let it reach a controller", laneMiB)
	case disk.Full(err):
		return errors.New("the device's disk is full; free some space there")
	default:
		r.host.Machine.Log.Error("recording was not written", "part", "recordings", "err", err)
		return errors.New("the device cannot write to its state folder; check its disk")
	}
}

// adminNodeKeys returns the node keys of the machines from which the current admins work.
func adminNodeKeys(log *trust.Log) (keys []ed25519.PublicKey) {
	now := time.Now()
	for _, t := range log.Technicians() {
		if d, known := log.Device(t.Node); t.Admin && !t.Revoked && !t.Ended(now) && known && !d.Revoked {
			keys = append(keys, d.Key)
		}
	}
	return keys
}
