package shell

import (
	"bytes"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	holderv1 "warren/api/warren/holder/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/session"
)

// A held terminal outlives its session, and belongs to one technician, its owner. This file hands
// it over to a colleague, and announces who owns it and who is watching it.

// sameTechnician reports whether two owners of a terminal have the same key. It is false if either
// is nil.
func sameTechnician(a, b *holderv1.Owner) bool {
	return a != nil && b != nil && bytes.Equal(a.GetKey(), b.GetKey())
}

// handOver passes a terminal to another technician, at once or as an offer that they accept by
// resuming it. A handover to the current owner withdraws the offer. It returns the updated
// terminal.
func (t *heldTerminal) handOver(h *holderv1.HandOver) (*holderv1.Terminal, error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	switch {
	case t.hungUp:
		return nil, ErrGone
	case !bytes.Equal(t.owner.GetKey(), h.GetFrom()): // the node authorised the handover for another owner
		return nil, errors.New("the terminal has just changed its owner")
	case sameTechnician(t.owner, h.GetTo()):
		t.offeredTo = nil
		t.offeredBy = ""
	case h.GetAtOnce():
		t.changeOwner(h.GetTo())
	default:
		t.offeredTo = h.GetTo()
		t.offeredBy = h.GetBy()
	}

	t.announceState()
	return t.describeLocked(), nil
}

// changeOwner disconnects the former owner, and leaves the terminal detached.
func (t *heldTerminal) changeOwner(to *holderv1.Owner) {
	t.disconnectOwner(dismissedFrame(session.ReasonHandedOver + to.GetName()))
	t.generation++ // the former owner's offsets are stale, even if they get the terminal back

	t.formerOwner = t.owner.GetName()
	t.owner = to
	t.offeredTo = nil
	t.offeredBy = ""
	t.unannouncedWatchers = nil
	t.markDetached()
}

// currentState returns the content of an announcement. The caller holds t.mu.
func (t *heldTerminal) currentState() *warrenv1.TerminalState {
	state := &warrenv1.TerminalState{
		Owner: t.owner.GetName(), OfferedTo: t.offeredTo.GetName(), OfferedBy: t.offeredBy, Columns: uint32(t.columns), Rows: uint32(t.rows),
	}

	for _, w := range t.watchers {
		state.Watchers = append(state.Watchers, w.name)
	}
	slices.Sort(state.Watchers)
	state.Watchers = slices.Compact(state.Watchers)
	return state
}

// announceState tells the owner and the watchers who is on the terminal.
func (t *heldTerminal) announceState() {
	message := stateFrame(t.currentState())
	for _, w := range t.watchers {
		w.conn.Send(message)
	}
	if t.ownerSubscribed {
		t.conn.Send(message)
	}
}

// subscribeOwner starts the announcements to an owner who has attached. The first also lists the
// past watchers that the owner may have missed.
func (t *heldTerminal) subscribeOwner() {
	state := t.currentState()
	state.Watched = slices.DeleteFunc(t.unannouncedWatchers, func(name string) bool { return slices.Contains(state.GetWatchers(), name) })

	t.unannouncedWatchers = nil
	t.ownerSubscribed = true
	t.conn.Send(stateFrame(state))
}

func stateFrame(state *warrenv1.TerminalState) []byte {
	data, _ := proto.Marshal(state) // its names have come in protobuf messages, so they are valid
	return frame{kind: frameState, data: data}.encode()
}
