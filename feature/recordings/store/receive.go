package store

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"time"

	"google.golang.org/protobuf/proto"

	fleetv1 "warren/api/warren/fleet/v1"
	recordingv1 "warren/api/warren/recording/v1"
	"warren/internal/disk"
	"warren/mesh/identity"
	"warren/session/recording"
)

const (
	cursorFile = "cursor"
	// cursorFormat is the content of a cursor file: the lane's stream ID and the last stored
	// sequence number.
	cursorFormat = "%x %x\n"
	// maxFilterField limits the length of the header fields that are kept in memory for filtering.
	maxFilterField = 128
)

// pendingWrite is a recording's updated entry, with the chunks from one batch that are not yet in
// its file.
type pendingWrite struct {
	stored *recordingv1.Stored
	chunks []byte
}

// Receive stores a batch from a device's outbox lane. The caller must have authenticated the
// batch's node as the sender. A piece that is invalid, or does not continue its recording, is
// acknowledged and dropped.
func (s *Store) Receive(b *fleetv1.Batch, now time.Time) (*fleetv1.Receipt, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	node := b.GetNode()
	oldSequence := s.readCursor(node, b.GetStream())
	receipt := &fleetv1.Receipt{Sequence: oldSequence}
	pending := map[string]*pendingWrite{}
	for _, e := range b.GetEntries() {
		if e.GetSequence() <= receipt.GetSequence() {
			continue
		}
		receipt.Sequence = e.GetSequence()
		createdAt := now.UnixMilli() - int64(min(e.GetAgeMs(), uint64(maxNoteAge.Milliseconds())))
		if err := s.addPiece(node, e.GetBody(), createdAt, pending); err != nil {
			return nil, err
		}
	}
	if receipt.GetSequence() == oldSequence {
		return receipt, nil
	}

	for _, w := range pending {
		if err := s.flushPending(w); err != nil {
			return nil, err
		}
	}

	if err := os.MkdirAll(s.path(node, ""), 0o700); err != nil {
		return nil, err
	}
	// The cursor is not synced. If a power cut sets it back, the device only sends some entries
	// again.
	cursor := fmt.Appendf(nil, cursorFormat, b.GetStream(), receipt.GetSequence())
	if err := disk.Replace(s.path(node, cursorFile), cursor, 0o600, disk.NoSync); err != nil {
		return nil, err
	}
	return receipt, s.makeRoom()
}

// readCursor returns the last sequence number that was stored from a device's stream, or 0 if the
// stream is new.
func (s *Store) readCursor(node string, stream uint64) uint64 {
	text, _ := os.ReadFile(s.path(node, cursorFile)) // without the file, the device sends everything again
	var savedStream, sequence uint64
	if _, err := fmt.Sscanf(string(text), cursorFormat, &savedStream, &sequence); err != nil || savedStream != stream {
		return 0
	}
	return sequence
}

// addPiece adds one piece, a header or a chunk, to pending, which is keyed by recording ID.
// createdAt is when the device put the piece into its outbox, in Unix milliseconds by this
// controller's clock.
func (s *Store) addPiece(node string, body []byte, createdAt int64, pending map[string]*pendingWrite) error {
	piece := &recordingv1.Piece{}
	if proto.Unmarshal(body, piece) != nil {
		return nil // sending it again would not help
	}

	header, _ := recording.OpenHeader(piece.GetHeader(), s.cfg.Mesh, node) // nil for a chunk
	id := piece.GetId()
	if header != nil {
		id = header.GetId()
	}

	w := pending[id]
	if w == nil {
		stored, err := s.readEntryOrNil(node, id)
		if err != nil {
			return err
		}
		w = &pendingWrite{stored: stored}
	}

	// The first header begins the recording. Any other piece is dropped unless it is the next
	// chunk.
	switch {
	case header != nil && w.stored.GetHeader() == nil:
		if s.isErased(header.GetCustomer(), id, createdAt) {
			return nil
		}
		w.setHeader(node, piece, header)
	case !w.appendChunk(piece):
		return nil
	}
	w.stored.Received = createdAt
	pending[id] = w
	return nil
}

// setHeader stores a recording's header, whose hash begins the hash chain of the chunks.
func (w *pendingWrite) setHeader(node string, piece *recordingv1.Piece, header *recordingv1.Header) {
	if w.stored == nil {
		w.stored = &recordingv1.Stored{Node: node, Id: header.GetId()}
	}
	head := identity.HashOf(piece.GetHeader())
	w.stored.Header = piece.GetHeader()
	w.stored.Head = head[:]
	w.stored.Session = fmt.Sprintf("%.*s", maxFilterField, header.GetSession())
	w.stored.Customer = fmt.Sprintf("%.*s", maxFilterField, header.GetCustomer())
	w.stored.Host = fmt.Sprintf("%.*s", maxFilterField, header.GetHost())
}

// appendChunk adds piece if it is the recording's next chunk, and reports whether it was.
func (w *pendingWrite) appendChunk(piece *recordingv1.Piece) bool {
	stored := w.stored
	chunk := piece.GetChunk()
	// The recording must have its header, which sets Head, and its chunks must not have been
	// deleted.
	if len(stored.GetHead()) != sha256.Size || stored.GetDropped() != "" || piece.GetIndex() != stored.GetChunks() {
		return false
	}
	d, err := recording.ParseDescriptor(chunk)
	if err != nil || len(chunk) != recording.DescriptorSize+d.Size {
		return false
	}

	head := d.Chained([sha256.Size]byte(stored.GetHead()))
	stored.Head = head[:]
	stored.Chunks++
	stored.Millis = d.To
	w.chunks = append(w.chunks, chunk...)
	return true
}

// flushPending writes the new chunks, and then the entry that makes them valid.
func (s *Store) flushPending(w *pendingWrite) error {
	if len(w.chunks) > 0 {
		if err := s.writeChunks(w.stored, w.chunks); err != nil {
			return err
		}
		w.stored.Bytes += int64(len(w.chunks))
	}
	return s.writeEntry(w.stored)
}

func (s *Store) writeChunks(stored *recordingv1.Stored, chunks []byte) error {
	if err := os.MkdirAll(s.path(stored.GetNode(), ""), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(s.path(stored.GetNode(), stored.GetId()+chunksSuffix), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(chunks, stored.GetBytes()) // overwrites whatever a crash has left there
	return errors.Join(err, f.Sync(), f.Close())
}
