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
	// complete: a controller has all chunks that the note of the session's end confirms.
	complete = "complete"
	// unfinished: that note has not come. The session still runs, or its node was killed.
	unfinished = "unfinished"
	// cut: the session went on after its recording had stopped.
	cut = "cut"
	// missing: no controller has all that the audit log names.
	missing = "missing"
	// altered: no controller's copy fits what the device has signed.
	altered = "altered"
)

// verified is what the device has signed of one recording, gathered from all copies.
type verified struct {
	node, id string
	// header and opened are nil where no controller has them.
	header *recordingv1.Header
	opened *warrenv1.Note
	// signedHeader begins the hash chain.
	signedHeader *warrenv1.Statement
	// confirmed is the newest mark with a hash, and ended tells that it is the last.
	confirmed recording.Mark
	ended     bool
	// playable are the copies with the header and with chunks, the most promising first.
	playable []copyOn
	// dropped is why a controller has deleted its chunks, and forged tells that one has sent
	// a header that the device has not signed.
	dropped string
	forged  bool
	// key is nil where this machine has none.
	key []byte
}

func verify(copies []copyOn, mesh identity.MeshID, self identity.NodeKey) *verified {
	v := &verified{node: copies[0].GetNode(), id: copies[0].GetId()}
	var passed []*recordingv1.SealedKey
	var last copyOn
	for _, c := range copies {
		// Copies usually have the same notes, whose signatures need only one check.
		if !proto.Equal(c.GetOpened(), last.GetOpened()) {
			v.takeNote(c.GetOpened(), mesh)
		}
		if !proto.Equal(c.GetConfirmed(), last.GetConfirmed()) {
			v.takeNote(c.GetConfirmed(), mesh)
		}
		last = c
		passed = append(passed, c.GetKeys()...)
		switch {
		case c.GetHeader() == nil:
		case !v.takeHeader(c.GetHeader(), mesh):
			v.forged = true
		case c.GetDropped() == store.Expired || c.GetDropped() == store.NoRoom:
			v.dropped = c.GetDropped()
		default:
			v.playable = append(v.playable, c)
		}
	}
	slices.SortStableFunc(v.playable, func(a, b copyOn) int { return cmp.Compare(b.GetChunks(), a.GetChunks()) })
	if at := slices.IndexFunc(v.playable, v.fits); at > 0 && v.ended {
		v.playable[0], v.playable[at] = v.playable[at], v.playable[0]
	}
	v.key = recording.UnsealKey(v.header, passed, self)
	return v
}

func (v *verified) takeHeader(signed *warrenv1.Statement, mesh identity.MeshID) bool {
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

// takeNote ignores a note that is not the device's own about this recording.
func (v *verified) takeNote(signed *warrenv1.Statement, mesh identity.MeshID) {
	note, err := audit.OpenNote(signed, mesh)
	if err != nil || note.Device.String() != v.node {
		return
	}
	mark, ok := recording.ParseMark(note.Body.GetCause())
	ends := note.Body.GetKind() == warrenv1.NoteKind_NOTE_KIND_ENDED
	switch {
	case !ok || mark.ID != v.id:
	case !mark.Confirms():
		v.opened = note.Body
	case !v.ended && (ends || mark.Chunks >= v.confirmed.Chunks):
		v.confirmed = mark
		v.ended = ends
	}
}

// fits tells that a controller claims exactly the chunks that are confirmed.
func (v *verified) fits(c copyOn) bool {
	return c.GetChunks() == v.confirmed.Chunks && bytes.Equal(c.GetHead(), v.confirmed.Head[:])
}

// isEmpty reports whether this is a desktop that never showed a picture, and so has only its last,
// empty chunk. The device's word alone does not count, or it could hide what controllers hold.
func (v *verified) isEmpty() bool {
	holdsMore := slices.ContainsFunc(v.playable, func(c copyOn) bool { return c.GetChunks() > 1 })
	return v.confirmed.NoPicture && v.confirmed.Chunks <= 1 && !holdsMore
}

// state goes by what the controllers claim to have. A reader checks that.
func (v *verified) state() string {
	if len(v.playable) == 0 {
		if v.forged {
			return altered
		}
		return cmp.Or(v.dropped, missing)
	}
	best := v.playable[0]
	switch {
	case best.GetChunks() < v.confirmed.Chunks:
		return missing
	case v.ended && !v.fits(best):
		return altered
	}
	return v.stateIfWhole()
}

// stateIfWhole is the state where all confirmed chunks are there.
func (v *verified) stateIfWhole() string {
	switch {
	case v.confirmed.Cut:
		return cut
	case !v.ended:
		return unfinished
	}
	return complete
}

// describe is the recording as lists show it. Without a header, the names of the device and the
// technician come from the trust log as it is now.
func (v *verified) describe(log *trust.Log) *recordingv1.Recording {
	out := &recordingv1.Recording{Id: v.id, Started: recording.Started(v.id).UnixMilli(), State: v.state(), OmittedInput: v.confirmed.OmittedInput}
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
	node, _ := identity.ParseNodeID(v.node) // find has checked it
	device, _ := log.Device(node)
	technician, _ := log.Technician(v.opened.GetTechnician())
	mark, _ := recording.ParseMark(v.opened.GetCause())
	out.Session = hex.EncodeToString(v.opened.GetSession())
	out.Kind = mark.Kind
	out.Device = cmp.Or(device.Name, node.Short())
	out.Customer = mark.Customer
	out.Technician = technician.Name
	out.OsUser = v.opened.GetOsUser()
	out.Reason = v.opened.GetReason()
	return out
}
