package recordings

import (
	"context"
	"errors"
	"fmt"
	"slices"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/feature/recordings/store"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/session/recording"
)

// maxChunks bounds the descriptors that a controller can make a reader hold: 48 days of one a second.
const maxChunks = 4 << 20

// reader reads one recording whose list of chunks was compared with the audit log. It is immutable.
type reader struct {
	*verified
	cipher *recording.Cipher
	chunks []chunk
	// sources are the copies to fetch from, beginning with the one that gave the list.
	sources []copyOn
}

// chunk is a descriptor, and where it is in the controller's file.
type chunk struct {
	recording.Descriptor
	offset int64
}

func (c chunk) end() int64 { return c.offset + recording.DescriptorSize + int64(c.Size) }

// openReader takes the list of chunks from the first controller that has all confirmed ones, or else
// the longest.
func openReader(ctx context.Context, v *verified) (*reader, error) {
	if err := v.unplayable(); err != nil {
		return nil, err
	}
	cipher, err := recording.NewCipher(v.key)
	if err != nil {
		return nil, err
	}
	r := &reader{verified: v, cipher: cipher}
	var failure error
	for i, c := range v.playable {
		chunks, err := v.index(ctx, c)
		if err != nil {
			failure = errors.Join(failure, c.fault(err))
			continue
		}
		if r.sources == nil || len(chunks) > len(r.chunks) {
			r.chunks = chunks
			r.sources = slices.Concat(v.playable[i:], v.playable[:i])
		}
		if r.whole() {
			break
		}
	}
	if r.sources == nil {
		return nil, failure
	}
	return r, nil
}

// unplayable says why a recording cannot be opened at all, if that is so.
func (v *verified) unplayable() error {
	switch state := v.state(); {
	case len(v.playable) > 0 && v.key == nil:
		return fault.New(fault.Denied, "the recording is encrypted to the admins of its time, and none of them has passed its key on to this machine").
			Try("warren sessions recordings on the machine of such an admin, which passes the keys on")
	case len(v.playable) > 0:
		return nil
	case state == altered:
		return fault.New(fault.Conflict, "a controller has a header for this recording that the device has not signed").Try("warren audit verify")
	case state == store.Expired:
		return fault.New(fault.NotFound, "the recording was deleted, since it was older than the mesh keeps them").Try("warren audit for its session")
	case state == store.NoRoom:
		return fault.New(fault.NotFound, "the recording was deleted to make room for newer ones").Try("warren audit, which still has its session")
	}
	return fault.New(fault.Unavailable, "the audit log names this recording, but no controller that answers has it").
		Try("again once the device has reached a controller")
}

// fault turns an error of a copy into a message for people.
func (c copyOn) fault(err error) error {
	if errors.Is(err, recording.ErrAltered) {
		return fault.New(fault.Conflict, "the copy of the recording on %s was altered or is damaged, since %w", c.controller, err).
			Try("check the disk of %s, and who has had access to it", c.controller)
	}
	return unanswered(err)
}

// index fetches the list of a copy's chunks, and checks it against the confirmed hash where it reaches that far.
func (v *verified) index(ctx context.Context, c copyOn) (chunks []chunk, _ error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	head := identity.HashOf(v.signedHeader)
	req := &recordingv1.IndexRequest{Node: v.node, Id: v.id}
	for req.GetOffset() < c.GetBytes() {
		answer, err := c.client.Index(ctx, req)
		if err != nil {
			return nil, err
		}
		if len(answer.GetDescriptors()) == 0 {
			break
		}
		for raw := range slices.Chunk(answer.GetDescriptors(), recording.DescriptorSize) {
			d, err := recording.ParseDescriptor(raw)
			if err != nil {
				return nil, err
			}
			chunks = append(chunks, chunk{d, req.GetOffset()})
			req.Offset = chunks[len(chunks)-1].end()
			head = d.Chained(head)
			switch count := uint64(len(chunks)); {
			case count == v.confirmed.Chunks && head != v.confirmed.Head:
				return nil, fmt.Errorf("%w: its hash is not the one in the audit log", recording.ErrAltered)
			case count > v.confirmed.Chunks && v.ended || count > maxChunks:
				return nil, fmt.Errorf("%w: it has more chunks than the audit log names", recording.ErrAltered)
			}
		}
	}
	return chunks, nil
}

// whole tells that the list has all confirmed chunks, which is when their hash was checked.
func (r *reader) whole() bool { return uint64(len(r.chunks)) >= r.confirmed.Chunks }

// correct replaces the length and the state that controllers have claimed by those of the checked
// list of chunks.
func (r *reader) correct(out *recordingv1.Recording) {
	out.Millis = 0
	if len(r.chunks) > 0 {
		out.Millis = r.chunks[len(r.chunks)-1].To
	}
	out.State = missing
	if !r.whole() {
		return
	}
	out.State = r.stateIfWhole()
	if r.confirmed.Chunks > 0 {
		out.ConfirmedMillis = r.chunks[r.confirmed.Chunks-1].To
	}
}

// seek goes back count seek points from a moment, and returns that chunk's index, or else 0.
func (r *reader) seek(millis int64, count int) int {
	for i, c := range slices.Backward(r.chunks) {
		if c.Seek && c.From <= millis {
			count--
		}
		if count == 0 {
			return i
		}
	}
	return 0
}

// read calls take with the events of each chunk from an index on, until it returns false. It returns
// the index of the first chunk that take has not got.
func (r *reader) read(ctx context.Context, next int, take func([]recording.Event) bool) (int, error) {
	more := true
	for source := 0; more && next < len(r.chunks); {
		from := r.sources[source]
		err := r.fetch(ctx, from, next, func(events []recording.Event) bool {
			next++
			more = take(events)
			return more
		})
		if err != nil {
			source++
		}
		if source == len(r.sources) {
			return next, from.fault(err)
		}
	}
	return next, nil
}

// fetch is read for the chunks that fit one answer of one controller.
func (r *reader) fetch(ctx context.Context, from copyOn, first int, take func([]recording.Event) bool) error {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	start := r.chunks[first].offset
	last := first
	for last+1 < len(r.chunks) && r.chunks[last+1].end()-start <= store.MaxFetch {
		last++
	}
	answer, err := from.client.Fetch(ctx, &recordingv1.FetchRequest{Node: r.node, Id: r.id, Offset: start, Length: r.chunks[last].end() - start})
	if err != nil {
		return err
	}
	for i := first; i <= last; i++ {
		c := r.chunks[i]
		if c.end()-start > int64(len(answer.GetChunks())) {
			return fmt.Errorf("%w: chunk %d is not there", recording.ErrAltered, i)
		}
		body := answer.GetChunks()[c.offset-start+recording.DescriptorSize : c.end()-start]
		events, err := r.cipher.Open(uint64(i), c.Descriptor, body)
		if err != nil {
			return err
		}
		if !take(events) {
			break
		}
	}
	return nil
}
