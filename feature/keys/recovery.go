package keys

import (
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/policy"
	"warren/consensus/trust"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/proposer"
	"warren/node/records"
	"warren/node/statedir"
)

// Recover implements KeyService. It uses the recovery key to revoke technicians and to appoint a
// new admin on this machine. It can be repeated after a failure.
func (s service) Recover(ctx context.Context, req *warrenv1.RecoverRequest) (*warrenv1.RecoverResponse, error) {
	k := s.keys
	k.keyFileMu.Lock()
	defer k.keyFileMu.Unlock()

	recoveryKey, err := k.caller.Recovery(req.GetRecovery())
	if err != nil {
		return nil, err
	}
	toRevoke, err := k.findTechniciansToRevoke(ctx, req)
	if err != nil {
		return nil, err
	}

	out := k.describeRecovery(ctx, toRevoke, req)
	if req.GetDryRun() {
		return out, nil
	}

	if err := k.awaitRepeatedReplacement(ctx); err != nil {
		return nil, err
	}
	// The revocations come first, so that a thief never gets to revoke the new admin.
	err = k.revokeAll(ctx, toRevoke, recoveryKey)
	if err == nil {
		err = k.appointAdmin(ctx, req, recoveryKey)
	}
	return out, err
}

// awaitRepeatedReplacement waits briefly if a restore has lost the log entry that replaced the
// recovery key. The controller enters that replacement again, and only then can the new recovery
// key sign.
func (k *keys) awaitRepeatedReplacement(ctx context.Context) error {
	for deadline := time.Now().Add(proposer.Patience); k.caller.View.Now().Log.LostReplacement() != nil; {
		if k.records.CatchUp(ctx) != nil || time.Now().After(deadline) {
			return fault.New(fault.Unavailable, "a restore has lost the replacement that made this the recovery key, so it cannot sign yet").Try("warren status, which says what is missing")
		}
	}
	return nil
}

// repeatLostReplacements signs, with an admin's key, each replacement of the recovery key that a
// restore has lost, and appends it to the log again. The controller cannot do that by itself if the
// restore has also lost the original signer.
func (k *keys) repeatLostReplacements(ctx context.Context, adminKey ed25519.PrivateKey) error {
	for {
		record := k.caller.View.Now().Log.LostReplacement()
		if record == nil {
			return nil
		}
		if err := k.records.Gate(ctx, command.RepeatedReplacementSince, "a replacement of the recovery key that a restore has lost can be entered again"); err != nil {
			return err
		}
		if err := k.records.Append(ctx, records.SigningEntry(record, adminKey)); err != nil {
			return err
		}
	}
}

// findTechniciansToRevoke returns the technicians that the request asks to revoke, and also this
// machine's technician if their key is lost. It also checks that the new admin's name is valid and
// free.
func (k *keys) findTechniciansToRevoke(ctx context.Context, req *warrenv1.RecoverRequest) (toRevoke []trust.Technician, _ error) {
	if trust.CheckName(req.GetName()) != nil {
		return nil, fault.New(fault.Invalid, "%.70q cannot be a technician's name", req.GetName()).Try("up to 63 of a-z, 0-9 and '-'")
	}

	log := k.caller.View.Now().Log
	for _, name := range req.GetRevoke() {
		t, known := log.TechnicianByName(name)
		if !known {
			return nil, fault.New(fault.NotFound, "no technician %.70q in this mesh", name).Try("warren technicians")
		}
		if !containsTechnician(toRevoke, t) {
			toRevoke = append(toRevoke, t)
		}
	}

	if own, known := log.TechnicianOfNode(k.caller.Self); known && !containsTechnician(toRevoke, own) {
		if err := k.checkNobodyWorksHere(ctx, own.Name); err != nil {
			return nil, err
		}
		toRevoke = append(toRevoke, own)
	}
	if t, known := log.TechnicianByName(req.GetName()); known && !isRevokedInMesh(log, t) && !containsTechnician(toRevoke, t) {
		return nil, fault.New(fault.Conflict, "there is a technician %s already", t.Name).Try("another name, or --revoke %s if that key is lost", t.Name)
	}
	return toRevoke, nil
}

// checkNobodyWorksHere returns nil if the key of this machine's technician is missing, revoked or
// expired. An unreadable key file is an error, because it may still hold the key.
func (k *keys) checkNobodyWorksHere(ctx context.Context, name string) error {
	_, err := k.caller.Who(caller.As(ctx, 0))
	switch {
	case err == nil:
		return fault.New(fault.Conflict, "technician %s works from this machine", name).
			Try("again on a member from which nobody works, or with --revoke %s", name)
	case slices.Contains([]string{"no-technician", "revoked", "ended"}, fault.Of(err).Reason):
		return nil
	}
	return fault.New(fault.Conflict, "the key of technician %s cannot be read: %s", name, fault.Of(err).Message).Try("--revoke %s, if that key is lost for good", name)
}

func containsTechnician(technicians []trust.Technician, t trust.Technician) bool {
	return slices.ContainsFunc(technicians, func(other trust.Technician) bool { return other.Key.Equal(t.Key) })
}

// isRevokedInMesh reports whether the mesh's log has t's revocation. It is false for a revocation
// that only this machine remembers.
func isRevokedInMesh(log *trust.Log, t trust.Technician) bool {
	return t.Revoked && !log.OnlyKeeps(warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, t.Key)
}

// describeRecovery returns the response to a recovery: the admins who remain, and the technicians
// who are revoked.
func (k *keys) describeRecovery(ctx context.Context, toRevoke []trust.Technician, req *warrenv1.RecoverRequest) *warrenv1.RecoverResponse {
	log := k.caller.View.Now().Log
	out := &warrenv1.RecoverResponse{Keys: k.whoReachesKey(req.GetName())}
	for _, t := range log.Technicians() {
		if t.Admin && !t.Revoked && !containsTechnician(toRevoke, t) {
			out.OtherAdmins = append(out.OtherAdmins, t.Name)
		}
	}

	for _, t := range toRevoke {
		revocation := &warrenv1.RevokeResponse{Kind: "technician", Name: t.Name, Id: hex.EncodeToString(t.Key), Changed: log.LastChangedBy(t.Key)}
		// Describe the technician's machine too, unless it is revoked, is this machine, or has a
		// newer technician.
		latestOnMachine, _ := log.TechnicianOfNode(t.Node)
		if d, _ := log.Device(t.Node); !d.Revoked && d.ID != k.caller.Self && latestOnMachine.Key.Equal(t.Key) {
			revocation.Machine = k.devices.DescribeWorkplace(ctx, d, req.GetKeepMachine())
		}
		isNamed := slices.ContainsFunc(req.GetRevoke(), func(name string) bool { return strings.EqualFold(name, t.Name) })
		switch {
		case isRevokedInMesh(log, t):
			out.RevokedBefore = append(out.RevokedBefore, revocation)
		case isNamed || t.Revoked || t.Ended(time.Now()):
			out.Revoked = append(out.Revoked, revocation)
		// Nobody has asked to revoke this technician. It is this machine's own, whose key is
		// missing.
		default:
			out.Lost = revocation
		}
	}
	return out
}

// whoReachesKey lists those whom the policy would give access to the key of a new admin on this
// machine.
func (k *keys) whoReachesKey(admin string) []*warrenv1.HandedKeys {
	now := k.caller.View.Now()
	self, _ := now.Log.Device(k.caller.Self)
	machine := policy.Device{ID: self.ID, Name: self.Name, Customer: self.Customer, Technicians: []string{admin}}
	return records.HandedKeysOf(now.Policy.KeysReachedOn(machine, policy.KeyHolders(now.Log, time.Now())))
}

func (k *keys) revokeAll(ctx context.Context, technicians []trust.Technician, recoveryKey ed25519.PrivateKey) error {
	log := k.caller.View.Now().Log
	var revocations []*warrenv1.Statement
	for _, t := range technicians {
		if isRevokedInMesh(log, t) {
			continue
		}
		s, err := trust.SignRevocation(log.Mesh(), warrenv1.RevocationKind_REVOCATION_KIND_TECHNICIAN, t.Key, "lost or stolen", time.Now(), recoveryKey)
		if err != nil {
			return err
		}
		revocations = append(revocations, s)
	}
	if len(revocations) == 0 {
		return nil
	}

	_, err := k.records.Propose(ctx, &warrenv1.Revoked{Revocation: revocations[0], More: revocations[1:]})
	return err
}

// appointAdmin creates a key on this machine, and records its holder as an admin. It stores the key
// first, so that a crash cannot leave an admin without a key.
func (k *keys) appointAdmin(ctx context.Context, req *warrenv1.RecoverRequest, recoveryKey ed25519.PrivateKey) error {
	public, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		return err
	}

	// The key belongs to the calling user. Only root may name another user in the request.
	uid := caller.UID(ctx)
	if uid == 0 {
		uid = int(req.GetUid())
	}

	// This locks the previous technician's key; Unlocked is not a mutex.
	k.caller.Unlocked.Lock()
	if err := k.caller.Files.ReplaceTechnician(statedir.Technician{Seed: key.Seed(), UID: uid}); err != nil {
		return err
	}

	record := &warrenv1.TechnicianRecord{Name: req.GetName(), Key: public, Admin: true, Node: k.caller.Self[:], NotBefore: time.Now().Unix()}
	if err := k.records.Append(ctx, records.SigningEntry(record, recoveryKey)); err != nil {
		return err
	}
	k.records.FollowRevocation(ctx, key)
	return nil
}

// ReplaceRecoveryKey implements KeyService.
func (s service) ReplaceRecoveryKey(ctx context.Context, req *warrenv1.ReplaceRecoveryKeyRequest) (*warrenv1.ReplaceRecoveryKeyResponse, error) {
	k := s.keys
	_, adminKey, err := k.caller.Admin(ctx)
	if err != nil {
		return nil, err
	}
	oldKey, err := k.caller.Recovery(req.GetRecovery())
	if err != nil {
		return nil, err
	}

	log := k.caller.View.Now().Log
	out := &warrenv1.ReplaceRecoveryKeyResponse{Mesh: log.Name(), MeshId: log.Mesh().String()}
	if req.GetDryRun() {
		return out, nil
	}
	if err := k.repeatLostReplacements(ctx, adminKey); err != nil {
		return nil, err
	}
	return out, k.records.Append(ctx, records.SigningEntry(&warrenv1.RecoveryKeyRecord{Key: req.GetNext()}, adminKey, oldKey))
}
