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
		t.offeredTo, t.offeredBy = nil, ""
	case h.GetAtOnce():
		t.changeOwner(h.GetTo())
	default:
		t.offeredTo, t.offeredBy = h.GetTo(), h.GetBy()
	}
	t.announce()
	return t.describeLocked(), nil
}

// changeOwner disconnects the former owner, and leaves the terminal detached.
func (t *held) changeOwner(to *holderv1.Owner) {
	t.dismiss(dismissal(session.ReasonHandedOver + to.GetName()))
	t.generation++
	t.owner = to
	t.offeredTo, t.offeredBy = nil, ""
	t.watched = nil
	t.awaitOwner()
}

// announce tells the owner and the watchers who is on the terminal.
func (t *held) announce() {
	state := &warrenv1.TerminalState{
		Owner: t.owner.GetName(), OfferedTo: t.offeredTo.GetName(), OfferedBy: t.offeredBy, Columns: uint32(t.columns), Rows: uint32(t.rows),
	}
	for _, w := range t.watchers {
		state.Watchers = append(state.Watchers, w.name)
	}
	slices.Sort(state.Watchers)
	state.Watchers = slices.Compact(state.Watchers)
	for _, w := range t.watchers {
		w.conn.Send(stateFrame(state))
	}
	if !t.listening {
		return
	}
	state.Watched = slices.DeleteFunc(t.watched, func(name string) bool { return slices.Contains(state.GetWatchers(), name) })
	t.watched = nil
	t.conn.Send(stateFrame(state))
}

func stateFrame(state *warrenv1.TerminalState) []byte {
	data, _ := proto.Marshal(state) // its names have come in protobuf messages, so they are valid
	return frame{kind: frameState, data: data}.encode()
}
