package recordings

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"slices"

	"google.golang.org/protobuf/proto"

	recordingv1 "warren/api/warren/recording/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/consensus/trust"
	"warren/feature/recordings/store"
	"warren/mesh/identity"
	"warren/session/recording"
)

// The states of a recording, besides store.Expired and store.NoRoom.
const (
	// stateComplete means that a controller has all the chunks that the note of the session's end
	// confirms.
	stateComplete = "complete"
	// stateUnfinished means that the note of the session's end has not arrived. The session is
	// still running, or its node was killed.
	stateUnfinished = "unfinished"
	// stateCut means that the session continued after its recording had stopped.
	stateCut = "cut"
	// stateMissing means that no controller has all the chunks that the audit log confirms.
	stateMissing = "missing"
	// stateAltered means that no controller's copy matches the device's signatures.
	stateAltered = "altered"
)

// verifiedRecording holds the statements that the device has signed about one recording, gathered
// from all replicas.
type verifiedRecording struct {
	node, id string
	// header and openingNote are nil if no controller has them.
	header      *recordingv1.Header
	openingNote *warrenv1.Note
	// signedHeader is the statement whose hash begins the hash chain of the chunks.
	signedHeader *warrenv1.Statement
	// confirmed holds the chunk count and hash from the device's newest note in the audit log.
	// ended is true if that note reports the session's end.
	confirmed recording.Mark
	ended     bool
	// playable holds the replicas that have the header and have not dropped their chunks. The one
	// most likely to be complete comes first.
	playable []replica
	// dropReason says why a controller has deleted its chunks, if one has.
	dropReason string
	// hasForgedHeader is true if a controller has sent a header that the device did not sign.
	hasForgedHeader bool
	// key decrypts the chunks. It is nil if this machine does not have it.
	key []byte
}

// newVerifiedRecording checks the headers and notes of a recording's replicas, and combines the
// valid ones. self is this machine's key, with which it decrypts the recording's key.
func newVerifiedRecording(replicas []replica, mesh identity.MeshID, self identity.NodeKey) *verifiedRecording {
	v := &verifiedRecording{node: replicas[0].GetNode(), id: replicas[0].GetId()}
	var sharedKeys []*recordingv1.SealedKey
	var previous replica
	for _, candidate := range replicas {
		// Replicas usually have the same notes, whose signatures need to be checked only once.
		if !proto.Equal(candidate.GetOpened(), previous.GetOpened()) {
			v.acceptNote(candidate.GetOpened(), mesh)
		}
		if !proto.Equal(candidate.GetConfirmed(), previous.GetConfirmed()) {
			v.acceptNote(candidate.GetConfirmed(), mesh)
		}
		previous = candidate

		sharedKeys = append(sharedKeys, candidate.GetKeys()...)
		switch {
		// This controller knows the recording only from the audit log.
		case candidate.GetHeader() == nil:
		case !v.acceptHeader(candidate.GetHeader(), mesh):
			v.hasForgedHeader = true
		case candidate.GetDropped() == store.Expired || candidate.GetDropped() == store.NoRoom:
			v.dropReason = candidate.GetDropped()
		default:
			v.playable = append(v.playable, candidate)
		}
	}

	// Prefer the longest replica or, if the recording has ended, one that matches its final hash.
	slices.SortStableFunc(v.playable, func(a, b replica) int { return cmp.Compare(b.GetChunks(), a.GetChunks()) })
	if i := slices.IndexFunc(v.playable, v.matchesConfirmed); i > 0 && v.ended {
		v.playable[0], v.playable[i] = v.playable[i], v.playable[0]
	}
	v.key = recording.UnsealKey(v.header, sharedKeys, self)
	return v
}

// acceptHeader reports whether signed is the device's header for this recording. The first valid
// header is kept, and later ones must equal it.
func (v *verifiedRecording) acceptHeader(signed *warrenv1.Statement, mesh identity.MeshID) bool {
	if v.header != nil {
		return proto.Equal(signed, v.signedHeader)
	}

	header, err := recording.OpenHeader(signed, mesh, v.node)
	if err != nil || header.GetId() != v.id {
		return false
	}
	v.header = header
	v.signedHeader = signed
	return true
}

// acceptNote verifies a note from the audit log and records its content. It ignores a note that the
// device did not sign, or that is about another recording.
func (v *verifiedRecording) acceptNote(signed *warrenv1.Statement, mesh identity.MeshID) {
	note, err := audit.OpenNote(signed, mesh)
	if err != nil || note.Device.String() != v.node {
		return
	}

	mark, ok := recording.ParseMark(note.Body.GetCause())
	isEnd := note.Body.GetKind() == warrenv1.NoteKind_NOTE_KIND_ENDED
	switch {
	// The note is about no recording, or about another one.
	case !ok || mark.ID != v.id:
	// A mark without a hash comes from the session's opening.
	case !mark.Confirms():
		v.openingNote = note.Body
	// Keep the note that confirms the most chunks. The note of the session's end is final.
	case !v.ended && (isEnd || mark.Chunks >= v.confirmed.Chunks):
		v.confirmed = mark
		v.ended = isEnd
	}
}

// matchesConfirmed reports whether a controller claims to have exactly the confirmed chunks.
func (v *verifiedRecording) matchesConfirmed(c replica) bool {
	return c.GetChunks() == v.confirmed.Chunks && bytes.Equal(c.GetHead(), v.confirmed.Head[:])
}

// isEmpty reports whether this is a desktop session that never showed a picture, and so has only
// its final, empty chunk. The controllers must agree with the device on that, because a device
// could otherwise hide a recording that they hold.
func (v *verifiedRecording) isEmpty() bool {
	holdsMore := slices.ContainsFunc(v.playable, func(c replica) bool { return c.GetChunks() > 1 })
	return v.confirmed.NoPicture && v.confirmed.Chunks <= 1 && !holdsMore
}

// claimedState returns the recording's state according to the chunks that the controllers claim to
// have. openReader checks those claims.
func (v *verifiedRecording) claimedState() string {
	if len(v.playable) == 0 {
		if v.hasForgedHeader {
			return stateAltered
		}
		return cmp.Or(v.dropReason, stateMissing)
	}

	best := v.playable[0]
	switch {
	case best.GetChunks() < v.confirmed.Chunks:
		return stateMissing
	case v.ended && !v.matchesConfirmed(best):
		return stateAltered
	}
	return v.stateIfWhole()
}

// stateIfWhole returns the state that the recording has if all its confirmed chunks are available.
func (v *verifiedRecording) stateIfWhole() string {
	switch {
	case v.confirmed.Cut:
		return stateCut
	case !v.ended:
		return stateUnfinished
	}
	return stateComplete
}

// describe returns the recording as lists show it. If there is no header, it uses the opening note,
// and takes the names of the device and the technician from the current trust log.
func (v *verifiedRecording) describe(log *trust.Log) *recordingv1.Recording {
	out := &recordingv1.Recording{Id: v.id, Started: recording.Started(v.id).UnixMilli(), State: v.claimedState(), OmittedInput: v.confirmed.OmittedInput}
	if len(v.playable) > 0 {
		out.Millis = v.playable[0].GetMillis()
		out.Bytes = v.playable[0].GetBytes()
		out.Locked = v.key == nil
	}

	if h := v.header; h != nil {
		out.Session = h.GetSession()
		out.Kind = h.GetKind()
		out.Device = cmp.Or(h.GetHost(), h.GetDevice())
		out.Customer = h.GetCustomer()
		out.Technician = h.GetTechnician()
		out.OsUser = h.GetOsUser()
		out.Reason = h.GetReason()
		out.Resumes = h.GetResumes()
		out.Watches = h.GetWatches()
		out.TakenFrom = h.GetTakenFrom()
		return out
	}

	node, _ := identity.ParseNodeID(v.node) // findRecordings has checked it
	device, _ := log.Device(node)
	technician, _ := log.Technician(v.openingNote.GetTechnician())
	mark, _ := recording.ParseMark(v.openingNote.GetCause())
	out.Session = hex.EncodeToString(v.openingNote.GetSession())
	out.Kind = mark.Kind
	out.Device = cmp.Or(device.Name, node.Short())
	out.Customer = mark.Customer
	out.Technician = technician.Name
	out.OsUser = v.openingNote.GetOsUser()
	out.Reason = v.openingNote.GetReason()
	return out
}
