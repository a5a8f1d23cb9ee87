package screen

import (
	"slices"
	"time"
)

const (
	// leastMost is the lowest bound that is kept, in bytes a second: below it no
	// picture is of use.
	leastMost = 100_000 / 8
	// saving is for how long what was not used may be used later: a letter that
	// is typed does not wait.
	saving = 100 * time.Millisecond
	// What a frame costs on the wire beyond its own bytes: its pieces' headers
	// are an eighth (SCTP, DTLS, UDP and IPv6 in a packet of the overlay), and
	// one piece is not full.
	headersOf = 8
	headersOn = 100
)

// bandwidthBudget holds what the viewer allows to go out, in bytes: it fills with time,
// and each frame pays from it. A picture of a video has the length that it has,
// so it may owe; the next one waits. It was begun before what it takes was
// known, and time has passed since: so that no second has more than it may, a
// picture that is ready may have to wait, too. Zero is no bound.
type bandwidthBudget struct {
	most   float64 // bytes a second
	left   float64
	at     time.Time
	second []paid // what went out in the last one
}

type paid struct {
	at    time.Time
	bytes int
}

// allow sets the bound; 0 is none.
func (b *bandwidthBudget) allow(kbit uint32, now time.Time) {
	most := float64(kbit) * 1000 / 8
	if most > 0 {
		most = max(most, leastMost)
	}
	if b.most == 0 {
		b.left = 0
		b.at = now
	}
	b.most = most
}

// has tells what may go out now.
func (b *bandwidthBudget) has(now time.Time) (bytes float64, bound bool) {
	if b.most == 0 {
		return 0, false
	}
	full := max(b.most*saving.Seconds(), leastWindow)
	b.left = min(b.left+b.most*now.Sub(b.at).Seconds(), full)
	b.at = now
	return b.left / (1 + 1.0/headersOf), true
}

// film is told before each picture of a video, which is none of what saving is
// for: its length comes on top of what it may take.
func (b *bandwidthBudget) film() { b.left = min(b.left, 0) }

// fits tells from when on a picture of a video may go out.
func (b *bandwidthBudget) fits(bytes int, now time.Time) time.Time {
	b.forget(now)
	over := float64(bytes) - b.most
	for _, f := range b.second {
		over += float64(f.bytes)
	}
	when := now
	for i := 0; i < len(b.second) && over > 0 && bytes > 0; i++ { // one that is longer than that goes alone
		over -= float64(b.second[i].bytes)
		when = b.second[i].at.Add(time.Second)
	}
	return when
}

func (b *bandwidthBudget) pay(bytes int, now time.Time) {
	b.left -= float64(bytes + bytes/headersOf + headersOn)
	b.forget(now)
	if b.most > 0 {
		b.second = append(b.second, paid{now, bytes})
	}
}

func (b *bandwidthBudget) forget(now time.Time) {
	b.second = slices.DeleteFunc(b.second, func(f paid) bool { return b.most == 0 || now.Sub(f.at) >= time.Second })
}
