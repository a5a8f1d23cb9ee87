package heartbeat

import (
	warrenv1 "warren/api/warren/v1"
	"warren/mesh/identity"
)

// Witness tracks the machines that attend another controller, so that a machine which reaches only
// that controller is online here too. It is not safe for concurrent use.
type Witness struct {
	register  *Register
	attending map[identity.NodeID]bool
}

// Witness returns an empty Witness for one other controller.
func (r *Register) Witness() *Witness {
	return &Witness{register: r, attending: map[identity.NodeID]bool{}}
}

// Take notes changes of the other controller's Attending.
func (w *Witness) Take(news []*warrenv1.MemberPresence) {
	r := w.register
	for _, p := range news {
		if len(p.GetNode()) != len(identity.NodeID{}) {
			continue
		}
		id := identity.NodeID(p.GetNode())
		if !p.GetOnline() {
			w.withdraw(id)
			continue
		}
		sleep := r.table.sleep(id, p.GetMetadata())
		r.mu.Lock()
		m := r.of(id)
		if !w.attending[id] {
			w.attending[id] = true
			m.witnesses++
		}
		delete(r.waiting, id)
		if m.streams == 0 { // otherwise its own stream to this controller has newer metadata
			r.heard(id, sleep)
		}
		r.mu.Unlock()
	}
}

func (w *Witness) withdraw(id identity.NodeID) {
	if !w.attending[id] {
		return
	}
	delete(w.attending, id)
	r := w.register
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.machines[id]
	m.witnesses--
	r.left(id, m)
}

// Close withdraws all of the other controller's reports. Call it when the stream from there ends.
func (w *Witness) Close() {
	for id := range w.attending {
		w.withdraw(id)
	}
}
