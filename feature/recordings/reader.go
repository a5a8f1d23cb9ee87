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

// maxChunks limits how many chunk descriptors a controller can make a reader hold in memory. At one
// chunk a second, it allows 48 days.
const maxChunks = 4 << 20

// reader fetches and decrypts one recording. Its list of chunks has been checked against the audit
// log. It is immutable.
type reader struct {
	*verifiedRecording
	cipher *recording.Cipher
	chunks []chunk
	// sources are the replicas to fetch from, beginning with the one that supplied the list of
	// chunks.
	sources []replica
}

// chunk is a chunk's descriptor, with the chunk's offset in the controller's file.
type chunk struct {
	recording.Descriptor
	offset int64
}

func (c chunk) endOffset() int64 { return c.offset + recording.DescriptorSize + int64(c.Size) }

// openReader fetches the list of a recording's chunks. It uses the first replica that has all the
// chunks that the audit log confirms, or else the replica with the most chunks.
func openReader(ctx context.Context, v *verifiedRecording) (*reader, error) {
	if err := v.checkPlayable(); err != nil {
		return nil, err
	}
	cipher, err := recording.NewCipher(v.key)
	if err != nil {
		return nil, err
	}

	r := &reader{verifiedRecording: v, cipher: cipher}
	var errs error
	for i, c := range v.playable {
		chunks, err := v.fetchChunkList(ctx, c)
		if err != nil {
			errs = errors.Join(errs, c.explainError(err))
			continue
		}
		if r.sources == nil || len(chunks) > len(r.chunks) {
			r.chunks = chunks
			r.sources = slices.Concat(v.playable[i:], v.playable[:i])
		}
		if r.hasAllConfirmed() {
			break
		}
	}

	if r.sources == nil {
		return nil, errs
	}
	return r, nil
}

// checkPlayable returns an error that says why the recording cannot be opened at all, or nil if it
// can be.
func (v *verifiedRecording) checkPlayable() error {
	switch state := v.claimedState(); {
	case len(v.playable) > 0 && v.key == nil:
		return fault.New(fault.Denied, "the recording is encrypted to the admins of its time, and none of them has passed its key on to this machine").
			Try("warren sessions recordings on the machine of such an admin, which passes the keys on")
	case len(v.playable) > 0:
		return nil
	case state == stateAltered:
		return fault.New(fault.Conflict, "a controller has a header for this recording that the device has not signed").Try("warren audit verify").
			Says(fault.ControllerWrong)
	case state == store.Expired:
		return fault.New(fault.NotFound, "the recording was deleted, since it was older than the mesh keeps them").Try("warren audit for its session")
	case state == store.NoRoom:
		return fault.New(fault.NotFound, "the recording was deleted to make room for newer ones").Try("warren audit, which still has its session")
	}
	return fault.New(fault.Unavailable, "the audit log names this recording, but no controller that answers has it").
		Try("again once the device has reached a controller")
}

// explainError turns an error from reading this replica into a message for people.
func (c replica) explainError(err error) error {
	if errors.Is(err, recording.ErrAltered) {
		return fault.New(fault.Conflict, "the copy of the recording on %s was altered or is damaged, since %w", c.controller, err).
			Try("check the disk of %s, and who has had access to it", c.controller).Says(fault.RecordingAltered, c.controller)
	}
	return explainCallError(err)
}

// fetchChunkList fetches the list of a replica's chunks. If the list reaches as far as the audit
// log confirms, it checks the list against the confirmed hash.
func (v *verifiedRecording) fetchChunkList(ctx context.Context, c replica) (chunks []chunk, _ error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	// head is the latest value of the hash chain, which begins with the header's hash.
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
			req.Offset = chunks[len(chunks)-1].endOffset()
			head = d.Chained(head)
			switch count := uint64(len(chunks)); {
			case count == v.confirmed.Chunks && head != v.confirmed.Head:
				return nil, fmt.Errorf("%w: its hash is not the one in the audit log", recording.ErrAltered)
			// Only a recording that has not ended may have chunks beyond the confirmed ones.
			case count > v.confirmed.Chunks && v.ended || count > maxChunks:
				return nil, fmt.Errorf("%w: it has more chunks than the audit log names", recording.ErrAltered)
			}
		}
	}
	return chunks, nil
}

// hasAllConfirmed reports whether the list has all the chunks that the audit log confirms. Only
// then has their hash been checked.
func (r *reader) hasAllConfirmed() bool { return uint64(len(r.chunks)) >= r.confirmed.Chunks }

// correctDescription updates the length and the state in out, which controllers have claimed, from
// the checked list of chunks.
func (r *reader) correctDescription(out *recordingv1.Recording) {
	out.Millis = 0
	if len(r.chunks) > 0 {
		out.Millis = r.chunks[len(r.chunks)-1].To
	}

	out.State = stateMissing
	if !r.hasAllConfirmed() {
		return
	}
	out.State = r.stateIfWhole()
	if r.confirmed.Chunks > 0 {
		out.ConfirmedMillis = r.chunks[r.confirmed.Chunks-1].To
	}
}

// findSeekPoint goes back count seek points from the time millis, and returns the index of that
// chunk. It returns 0 if there are fewer seek points.
func (r *reader) findSeekPoint(millis int64, count int) int {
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

// readChunks calls yield with the events of each chunk, starting at index next, until yield returns
// false. If a source fails, it continues with the next source. It returns the index of the first
// chunk that was not passed to yield.
func (r *reader) readChunks(ctx context.Context, next int, yield func([]recording.Event) bool) (int, error) {
	more := true
	for source := 0; more && next < len(r.chunks); {
		from := r.sources[source]
		err := r.readBatch(ctx, from, next, func(events []recording.Event) bool {
			next++
			more = yield(events)
			return more
		})
		if err != nil {
			source++
		}
		if source == len(r.sources) {
			return next, from.explainError(err)
		}
	}
	return next, nil
}

// readBatch is like readChunks, but reads only the chunks that fit into one response from one
// controller.
func (r *reader) readBatch(ctx context.Context, from replica, first int, yield func([]recording.Event) bool) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()

	start := r.chunks[first].offset
	last := first
	for last+1 < len(r.chunks) && r.chunks[last+1].endOffset()-start <= store.MaxFetch {
		last++
	}
	answer, err := from.client.Fetch(ctx, &recordingv1.FetchRequest{Node: r.node, Id: r.id, Offset: start, Length: r.chunks[last].endOffset() - start})
	if err != nil {
		return err
	}

	for i := first; i <= last; i++ {
		c := r.chunks[i]
		if c.endOffset()-start > int64(len(answer.GetChunks())) {
			return fmt.Errorf("%w: chunk %d is not there", recording.ErrAltered, i)
		}
		body := answer.GetChunks()[c.offset-start+recording.DescriptorSize : c.endOffset()-start]
		events, err := r.cipher.Open(uint64(i), c.Descriptor, body)
		if err != nil {
			return err
		}
		if !yield(events) {
			break
		}
	}
	return nil
}
