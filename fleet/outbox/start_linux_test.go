package outbox

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// bytesRead is how many this process has read so far.
func bytesRead(t *testing.T) (n int) {
	t.Helper()
	counters, err := os.ReadFile("/proc/self/io")
	if err != nil {
		t.Skip("the kernel does not count what a process reads")
	}
	_, err = fmt.Sscanf(string(counters), "rchar: %d", &n)
	must(t, err)
	return n
}

func TestAStartDoesNotReadFullSegments(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		all := numbered(41, defaultSegmentSize/4)
		m.put(all[:18]...)
		m.boot() // in the middle of a segment
		m.put(all[18:]...)
		time.Sleep(time.Hour)
		before := m.lanes[0]
		expect := func(most int) {
			t.Helper()
			began := bytesRead(t)
			m.start()
			if n := bytesRead(t) - began; n > most {
				t.Errorf("the start has read %d bytes", n)
			}
			after := m.lanes[0]
			for i, s := range before.segments {
				if got := after.segments[i]; got.count != s.count || got.size != s.size || got.lastSequence != s.lastSequence {
					t.Errorf("segment %d has %d entries of %d bytes up to %d", i, got.count, got.size, got.lastSequence)
				}
			}
			if after.stream != before.stream || after.lastSequence != before.lastSequence || after.timeline.boots[0].last != before.timeline.boots[0].last {
				t.Error("the stream, the sequence number or the end of the first boot has changed")
			}
		}
		expect(2 * defaultSegmentSize)
		for _, path := range m.files() { // as older versions have named them
			must(t, os.Rename(path, filepath.Join(filepath.Dir(path), filepath.Base(path)[:16]+segmentSuffix)))
		}
		expect(12 * defaultSegmentSize)
		expect(2 * defaultSegmentSize)
		m.feed(&fakeController{}).want(t, all...)
	})
}

func TestAFullSegmentWhoseFirstOrLastRecordIsDamagedHoldsNothingUp(t *testing.T) {
	onMachine(t, func(t *testing.T, m *machine) {
		all := numbered(6, defaultSegmentSize/2)
		m.put(all...)
		for i, offset := range []int{0, headerSize + defaultSegmentSize/2} {
			data, err := os.ReadFile(m.files()[i])
			must(t, err)
			data[offset+23] = 0x7f // the highest byte of its sequence number
			must(t, os.WriteFile(m.files()[i], data, 0o600))
		}
		m.tear(1)
		m.start()
		m.feed(&fakeController{}).want(t, all[2], all[4])
	})
}
