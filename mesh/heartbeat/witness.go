package heartbeat

import (
	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Witness tracks the machines that attend (keep a presence stream open to) another controller, so
// that a machine which reaches only that controller is online here too. It is not safe for
// concurrent use.
type Witness struct {
	register  *Register
	attending map[identity.NodeID]bool
}

// Witness returns an empty Witness for one other controller.
func (r *Register) Witness() *Witness {
	return &Witness{register: r, attending: map[identity.NodeID]bool{}}
}

// Take applies updates to the list of machines that attend the other controller.
func (w *Witness) Take(updates []*warrenv1.MemberPresence) {
	r := w.register
	for _, p := range updates {
		if len(p.GetNode()) != len(identity.NodeID{}) {
			continue
		}
		id := identity.NodeID(p.GetNode())
		if !p.GetOnline() {
			w.withdrawReport(id)
			continue
		}

		absence := r.table.verifiedAbsence(id, p.GetMetadata())
		r.mu.Lock()
		m := r.ensureMachine(id)
		if !w.attending[id] {
			w.attending[id] = true
			m.otherControllers++
		}
		delete(r.waiting, id)
		if m.streams == 0 { // otherwise its own stream to this controller has newer metadata
			r.recordContact(id, absence)
		}
		r.mu.Unlock()
	}
}

func (w *Witness) withdrawReport(id identity.NodeID) {
	if !w.attending[id] {
		return
	}
	delete(w.attending, id)

	r := w.register
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.machines[id]
	m.otherControllers--
	r.onStreamEnded(id, m)
}

// Close withdraws all of the other controller's reports. Call it when the stream from there ends.
func (w *Witness) Close() {
	for id := range w.attending {
		w.withdrawReport(id)
	}
}
