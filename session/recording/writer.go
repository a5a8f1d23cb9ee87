package recording

import (
	"context"
	"crypto/cipher"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/zstd"
	"google.golang.org/protobuf/proto"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/mesh/identity"
	"warren/session"
)

const (
	// storeEvery is how long an event waits in memory at most.
	storeEvery = time.Second
	// confirmEvery is how often the audit log gets the hash of a running recording. Doing so every
	// ten seconds would use half of the audit notes that a device may send.
	confirmEvery = 10 * time.Minute
	// maxWaiting is how many chunks may wait for the disk before Add blocks.
	maxWaiting = 16
	// compressionWindow is zstd's window, in bytes. Every recorded session needs that much memory.
	compressionWindow = 128 << 10
)

// Config says what is recorded, for whom, and where it goes.
type Config struct {
	// Header describes the session. Begin fills in its ID, and the recording's key for each reader.
	Header *recordingv1.Header
	// Key is the device's node key, and Readers are the node keys of the admins' machines.
	Key     identity.NodeKey
	Readers []ed25519.PublicKey
	// Put returns once an encoded recordingv1.Piece, which is the header or one chunk, is on disk.
	// Its errors are shown to people.
	Put func(piece []byte) error
}

// Writer records one session: it collects events into chunks, and compresses, encrypts and stores
// them. The header and the chunks form a hash chain, whose head goes into the audit log, so that
// later tampering shows. Writer implements broker.Recording.
type Writer struct {
	put        func([]byte) error
	aead       cipher.AEAD
	encoder    *zstd.Encoder
	started    time.Time
	chunkReady chan struct{} // tells Run that a chunk is waiting

	// Only Run uses these.
	auditEntry Mark              // its Head is the last hash that went into the audit log
	head       [sha256.Size]byte // the hash chain's head after the last stored chunk
	compressed []byte

	mu        sync.Mutex
	hasSpace  sync.Cond    // signalled when waiting has shrunk, or stopped is set
	current   plainChunk   // the chunk that is being filled
	waiting   []plainChunk // finished chunks, for Run to store
	spare     []byte       // the buffer of a stored chunk, for reuse
	truncated bool         // the rest of the session is not recorded
	stopped   bool
	hasEvents bool

	omittedInput atomic.Uint64 // bytes
}

// plainChunk is a chunk before it is compressed and encrypted.
type plainChunk struct {
	Descriptor
	events []byte
}

// Begin stores the header of a new recording. Call Run next.
func Begin(cfg Config) (*Writer, error) {
	if len(cfg.Readers) == 0 {
		return nil, errors.New("the mesh has no admin to encrypt it to")
	}

	w := &Writer{put: cfg.Put, started: time.Now(), chunkReady: make(chan struct{}, 1)}
	w.hasSpace.L = &w.mu
	w.current.Seek = true

	// Make the recording's own key, and encrypt it to each admin's machine.
	key := make([]byte, keySize)
	rand.Read(key) // never fails, see crypto/rand
	hash := sha256.Sum256(key)
	header := proto.CloneOf(cfg.Header)
	header.Id = newID(w.started)
	header.KeyHash = hash[:]
	for _, reader := range cfg.Readers {
		sealed, err := SealKey(header.GetId(), key, reader)
		if err != nil {
			return nil, err
		}
		header.Keys = append(header.Keys, sealed)
	}

	signed, err := identity.Sign(identity.TypeRecording, header, cfg.Key.Signer())
	if err != nil {
		return nil, err
	}

	if w.aead, err = newAEAD(key); err != nil {
		return nil, err
	}
	w.encoder, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(compressionWindow), zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false))
	if err != nil {
		return nil, err
	}

	w.auditEntry = Mark{Kind: header.GetKind(), ID: header.GetId(), Customer: header.GetCustomer()}
	w.head = identity.HashOf(signed)
	return w, w.putPiece(&recordingv1.Piece{Header: signed})
}

func (w *Writer) putPiece(p *recordingv1.Piece) error {
	piece, err := proto.Marshal(p)
	if err != nil {
		return err
	}
	return w.put(piece)
}

// Add appends an event. It blocks while the disk is far behind, and does nothing after Run.
func (w *Writer) Add(kind session.EventKind, data []byte) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for len(w.waiting) >= maxWaiting && !w.stopped {
		w.hasSpace.Wait()
	}
	if w.stopped || len(data) == 0 {
		return
	}

	w.hasEvents = true
	now := time.Since(w.started).Milliseconds()
	if len(w.current.events) == 0 {
		w.current.From = now
	}
	w.current.To = now
	w.current.events = Event{Millis: now, Kind: kind, Data: data}.appendTo(w.current.events)
	if len(w.current.events) >= fullChunk {
		w.endChunk()
	}
}

// SeekPoint starts a new chunk, at which a player can begin.
func (w *Writer) SeekPoint() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.endChunk()
	w.current.Seek = true
}

// Cut marks the recording as truncated: the rest of the session is left out.
func (w *Writer) Cut() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.truncated = true
}

// OmitInput counts standard input that is not recorded.
func (w *Writer) OmitInput(bytes int) { w.omittedInput.Add(uint64(bytes)) }

// endChunk hands the open chunk to Run, unless it is empty. The caller holds w.mu.
func (w *Writer) endChunk() {
	if len(w.current.events) == 0 {
		return
	}
	w.waiting = append(w.waiting, w.current)
	w.current = plainChunk{events: w.spare}
	w.spare = nil

	select {
	case w.chunkReady <- struct{}{}:
	default:
	}
}

// Run implements broker.Recording. It stores chunks until ctx ends or storing fails, and regularly
// passes their hash to note, for the audit log.
func (w *Writer) Run(ctx context.Context, note func(string)) error {
	err := w.storeUntil(ctx, note)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
	w.hasSpace.Broadcast()
	w.waiting = nil
	w.auditEntry.Head = w.head
	w.auditEntry.Cut = w.truncated || err != nil
	w.auditEntry.NoPicture = w.auditEntry.Kind == session.DesktopRecording && !w.hasEvents && err == nil
	return err
}

func (w *Writer) storeUntil(ctx context.Context, note func(string)) error {
	flush := time.NewTicker(storeEvery)
	defer flush.Stop()
	confirm := time.NewTicker(confirmEvery)
	defer confirm.Stop()

	for {
		select {
		case <-ctx.Done():
			return w.storeLast()
		case <-w.chunkReady:
			if err := w.storeWaiting(); err != nil {
				return err
			}
		case <-flush.C:
			w.mu.Lock()
			w.endChunk()
			w.mu.Unlock()
		case <-confirm.C:
			if w.auditEntry.Head != w.head {
				w.auditEntry.Head = w.head
				note(w.Mark())
			}
		}
	}
}

// storeLast stores the remaining chunks. The last chunk may be empty; its time marks the end of the
// session.
func (w *Writer) storeLast() error {
	w.mu.Lock()
	now := time.Since(w.started).Milliseconds()
	if len(w.current.events) == 0 {
		w.current.Descriptor = Descriptor{From: now}
	}
	w.current.To = now
	w.waiting = append(w.waiting, w.current)
	w.stopped = true
	w.mu.Unlock()

	return w.storeWaiting()
}

func (w *Writer) storeWaiting() error {
	w.mu.Lock()
	chunks := w.waiting
	w.waiting = nil
	w.hasSpace.Broadcast()
	w.mu.Unlock()

	for _, plain := range chunks {
		w.compressed = w.encoder.EncodeAll(plain.events, w.compressed[:0])
		chunk := sealChunk(w.aead, w.auditEntry.Chunks, &plain.Descriptor, w.compressed)
		if err := w.putPiece(&recordingv1.Piece{Id: w.auditEntry.ID, Index: w.auditEntry.Chunks, Chunk: chunk}); err != nil {
			return err
		}
		w.auditEntry.Chunks++
		w.head = plain.Chained(w.head)

		w.mu.Lock()
		w.spare = plain.events[:0]
		w.mu.Unlock()
	}
	return nil
}

// Mark returns the audit log's text about the recording so far.
func (w *Writer) Mark() string {
	mark := w.auditEntry
	mark.OmittedInput = w.omittedInput.Load()
	return mark.String()
}
