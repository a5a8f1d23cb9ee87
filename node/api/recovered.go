package api

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/command"
	"warren/consensus/trust"
	"warren/mesh/identity"
	"warren/node/problem"
)

// This file deals with lost and revoked admins. The recovery key, printed when the mesh is created,
// can appoint a new admin and sign revocations when no admin's key is left.

// recoveryNotice is how long admins are told that the recovery key was used.
const recoveryNotice = 30 * 24 * time.Hour

// recoveredAdmins notifies admins and controllers of admins who were recently appointed with the
// mesh's recovery key.
func (m *Member) recoveredAdmins(now time.Time) (out []problem.Problem) {
	log := m.View.Now().Log
	if localTechnician, _ := log.TechnicianOfNode(m.Self); !localTechnician.Admin && !log.IsController(m.Self) {
		return nil
	}

	for _, t := range log.Technicians() {
		at, recovered := log.RecoveredAt(t)
		if !recovered || now.Sub(at) > recoveryNotice {
			continue
		}

		severity := problem.Warning
		if t.Node == m.Self {
			severity = problem.Info
		}
		remedy := "warren technicians replace-recovery-key"
		if !t.Revoked {
			remedy = "warren technicians remove " + t.Name + ", then " + remedy
		}

		day := at.UTC().Format(time.DateOnly)
		out = append(out, problem.Problem{
			Code: problem.AdminRecovered, Severity: severity, Target: t.Name, Since: at, Args: []string{t.Name, day},
			Summary: fmt.Sprintf("%s was made an admin with the recovery key on %s", t.Name, day),
			Hint:    "if that was not agreed: " + remedy,
		})
	}
	return out
}

// unvouchedChanges warns admins that new machines would ignore the latest changes of members'
// records, because their signer is revoked. Normally the revoking admin vouches for them by signing
// a further change on top. That is missing if no controller responded at the time, or if the signer
// has revoked themselves.
func (m *Member) unvouchedChanges() []problem.Problem {
	log := m.View.Now().Log
	signer, unvouched := log.UnvouchedSigner()
	if localTechnician, _ := log.TechnicianOfNode(m.Self); !unvouched || !localTechnician.Admin || localTechnician.Revoked {
		return nil
	}

	return []problem.Problem{{
		Code: problem.ChangesUnvouched, Severity: problem.Warning, Args: []string{signer.Name, log.NameOrID(signer)},
		Summary: "new machines ignore the latest changes of names, tags and sites, because " + signer.Name + " has signed them and is revoked",
		Hint:    "warren technicians remove " + log.NameOrID(signer) + ", to vouch for them",
	}}
}

// signedByRecoveryKey reports whether c is a single trust log entry or a batch of revocations, all
// signed with the recovery key. A controller accepts such a command from any member.
func signedByRecoveryKey(log *trust.Log, c command.Command) bool {
	allSigned := func(statements []*warrenv1.Statement, kind identity.Type, body proto.Message) bool {
		return len(statements) > 0 && !slices.ContainsFunc(statements, func(s *warrenv1.Statement) bool {
			signers, err := identity.Open(s, kind, body)
			return err != nil || !signers.Has(log.RecoveryKey())
		})
	}

	switch body := c.Body.(type) {
	case *warrenv1.EntriesAppended:
		return len(body.GetEntries()) == 1 && allSigned(body.GetEntries(), identity.TypeEntry, &warrenv1.Entry{})
	case *warrenv1.Revoked:
		// MaxFolds is the most revocations that one entry of the trust log can take in.
		return len(body.GetMore()) < trust.MaxFolds && allSigned(append(body.GetMore(), body.GetRevocation()), identity.TypeRevocation, &warrenv1.Revocation{})
	default:
		return false
	}
}

// lostKeyProblems reports that this machine lacks its technician's key, as after a restore from a
// backup store.
func (m *Member) lostKeyProblems(t trust.Technician) []problem.Problem {
	if _, err := m.Files.Technician(); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return []problem.Problem{{
		Code: problem.TechnicianKeyLost, Severity: problem.Warning, Target: problem.Here, Args: []string{t.Name},
		Summary: "this machine has lost the key of technician " + t.Name,
		Hint:    problem.AppointAdmin + "; or warren technicians remove " + t.Name + " on an admin's machine",
	}}
}
