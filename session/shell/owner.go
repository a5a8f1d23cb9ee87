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

// sameTechnician is false where either is missing.
func sameTechnician(a, b *holderv1.Owner) bool {
	return a != nil && b != nil && bytes.Equal(a.GetKey(), b.GetKey())
}

// handOver offers the terminal, withdraws an offer or changes the owner, and describes the result.
func (t *held) handOver(h *holderv1.HandOver) (*holderv1.Terminal, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.gone:
		return nil, ErrGone
	case !bytes.Equal(t.owner.GetKey(), h.GetFrom()):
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
	t.announce()
	return t.describeLocked(), nil
}

// changeOwner disconnects the former owner, and leaves the terminal detached.
func (t *held) changeOwner(to *holderv1.Owner) {
	t.dismiss(dismissal(session.ReasonHandedOver + to.GetName()))
	t.generation++ // even the former owner's counts are stale, should the terminal come back to them
	t.formerOwner = t.owner.GetName()
	t.owner = to
	t.offeredTo = nil
	t.offeredBy = ""
	t.watched = nil
	t.markDetached()
}

func (t *held) state() *warrenv1.TerminalState {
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

// announce tells the owner and the watchers who is on the terminal.
func (t *held) announce() {
	message := stateFrame(t.state())
	for _, w := range t.watchers {
		w.conn.Send(message)
	}
	if t.listening {
		t.conn.Send(message)
	}
}

// welcome starts the announcements to an owner who has attached, with the watchers that they may have missed.
func (t *held) welcome() {
	state := t.state()
	state.Watched = slices.DeleteFunc(t.watched, func(name string) bool { return slices.Contains(state.GetWatchers(), name) })
	t.watched = nil
	t.listening = true
	t.conn.Send(stateFrame(state))
}

func stateFrame(state *warrenv1.TerminalState) []byte {
	data, _ := proto.Marshal(state) // its names have come in protobuf messages, so they are valid
	return frame{kind: frameState, data: data}.encode()
}
