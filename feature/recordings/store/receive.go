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
	// cursorFormat has the lane's stream and its newest sequence number.
	cursorFormat = "%x %x\n"
	// maxFilterText bounds the texts of a header that stay in memory, in bytes.
	maxFilterText = 128
)

// growth is a recording, and the chunks of one batch that are not yet in its file.
type growth struct {
	stored *recordingv1.Stored
	chunks []byte
}

// Receive stores a batch of the lane, whose node is the proven sender. It acknowledges and drops a
// piece that is not valid or does not continue its recording.
func (s *Store) Receive(b *fleetv1.Batch, now time.Time) (*fleetv1.Receipt, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	node := b.GetNode()
	had := s.cursor(node, b.GetStream())
	receipt := &fleetv1.Receipt{Sequence: had}
	grown := map[string]*growth{}
	for _, e := range b.GetEntries() {
		if e.GetSequence() <= receipt.GetSequence() {
			continue
		}
		receipt.Sequence = e.GetSequence()
		made := now.UnixMilli() - int64(min(e.GetAgeMs(), uint64(lateNews.Milliseconds())))
		if err := s.take(node, e.GetBody(), made, grown); err != nil {
			return nil, err
		}
	}
	if receipt.GetSequence() == had {
		return receipt, nil
	}
	for _, g := range grown {
		if err := s.grow(g); err != nil {
			return nil, err
		}
	}
	if err := os.MkdirAll(s.path(node, ""), 0o700); err != nil {
		return nil, err
	}
	// A cursor that a power cut sets back only makes the device send again.
	cursor := fmt.Appendf(nil, cursorFormat, b.GetStream(), receipt.GetSequence())
	if err := disk.Replace(s.path(node, cursorFile), cursor, 0o600, disk.NoSync); err != nil {
		return nil, err
	}
	return receipt, s.makeRoom()
}

func (s *Store) cursor(node string, stream uint64) uint64 {
	text, _ := os.ReadFile(s.path(node, cursorFile)) // without one, the device sends all that it has
	var known, sequence uint64
	if _, err := fmt.Sscanf(string(text), cursorFormat, &known, &sequence); err != nil || known != stream {
		return 0
	}
	return sequence
}

// take adds one piece to grown. made is when the device put it, by this controller's clock.
func (s *Store) take(node string, body []byte, made int64, grown map[string]*growth) error {
	piece := &recordingv1.Piece{}
	if proto.Unmarshal(body, piece) != nil {
		return nil // sending it again would not help
	}
	header, _ := recording.OpenHeader(piece.GetHeader(), s.cfg.Mesh, node) // nil for a chunk
	id := piece.GetId()
	if header != nil {
		id = header.GetId()
	}
	g := grown[id]
	if g == nil {
		stored, err := s.lookUp(node, id)
		if err != nil {
			return err
		}
		g = &growth{stored: stored}
	}
	switch {
	case header != nil && g.stored.GetHeader() == nil:
		if s.isErased(header.GetCustomer(), id, made) {
			return nil
		}
		g.begin(node, piece, header)
	case !g.add(piece):
		return nil
	}
	g.stored.Received = made
	grown[id] = g
	return nil
}

func (g *growth) begin(node string, piece *recordingv1.Piece, header *recordingv1.Header) {
	if g.stored == nil {
		g.stored = &recordingv1.Stored{Node: node, Id: header.GetId()}
	}
	head := identity.HashOf(piece.GetHeader())
	g.stored.Header = piece.GetHeader()
	g.stored.Head = head[:]
	g.stored.Session = fmt.Sprintf("%.*s", maxFilterText, header.GetSession())
	g.stored.Customer = fmt.Sprintf("%.*s", maxFilterText, header.GetCustomer())
	g.stored.Host = fmt.Sprintf("%.*s", maxFilterText, header.GetHost())
}

// add takes a piece if it is the recording's next chunk.
func (g *growth) add(piece *recordingv1.Piece) bool {
	stored := g.stored
	chunk := piece.GetChunk()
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
	g.chunks = append(g.chunks, chunk...)
	return true
}

// grow writes the chunks, and then the entry that makes them count.
func (s *Store) grow(g *growth) error {
	if len(g.chunks) > 0 {
		if err := s.writeChunks(g.stored, g.chunks); err != nil {
			return err
		}
		g.stored.Bytes += int64(len(g.chunks))
	}
	return s.write(g.stored)
}

func (s *Store) writeChunks(stored *recordingv1.Stored, chunks []byte) error {
	if err := os.MkdirAll(s.path(stored.GetNode(), ""), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(s.path(stored.GetNode(), stored.GetId()+chunksSuffix), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(chunks, stored.GetBytes()) // over whatever a crash has left there
	return errors.Join(err, f.Sync(), f.Close())
}
