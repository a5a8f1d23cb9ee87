package outbox

import (
	"errors"
	"os"
	"testing"

	"warren/fleet"
)

// startLossless starts the outbox with one lossless lane of four segments, each of two entries.
func (m *machine) startLossless() {
	m.Outbox = Open(Config{Dir: m.dir, Lanes: []Lane{
		{Name: fleet.Samples, MaxEntries: 100, MaxBytes: 8 * (headerSize + 100), BatchSize: 2 * (headerSize + 100), Lossless: true},
	}})
}

func TestALosslessLaneDisplacesOnlyWhatIsDelivered(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.startLossless()
		entries := numbered(16, 100)
		isFull := func() {
			t.Helper()
			if err := m.Put(fleet.Samples, []byte(entries[0])); !errors.Is(err, ErrBacklog) {
				t.Fatalf("a full lane answers %v", err)
			}
		}
		m.put(entries[:8]...)
		isFull()
		m.startLossless()
		isFull()
		c := m.feed(&fakeController{})
		c.want(t, entries[:8]...)

		// After a restart without a controller, the lane still knows what is delivered.
		m.startLossless()
		m.put(entries[8:]...)
		isFull()
		m.feed(c).want(t, entries...)
	})
}

func TestALosslessLaneRefusesWhatTheDiskDoesNotTake(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		m.startLossless()
		entries := numbered(3, 100)
		for _, entry := range entries { // the refused entry would begin a file, or continue one
			m.put(entry)
			must(t, errors.Join(os.Rename(m.dir, m.dir+".away"), os.WriteFile(m.dir, nil, 0o600))) // stops root too
			if m.Put(fleet.Samples, []byte("refused")) == nil {
				t.Fatal("an entry counts as written")
			}
			must(t, errors.Join(os.Remove(m.dir), os.Rename(m.dir+".away", m.dir)))
		}
		m.feed(&fakeController{}).want(t, entries...)
		m.startLossless()
		m.feed(&fakeController{}).want(t, entries...)
	})
}
