package recording

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/klauspost/compress/zstd"

	"warren/session"
)

const (
	// DescriptorSize is the length of a descriptor, in bytes.
	DescriptorSize = authenticatedSize + 4 + sha256.Size
	// authenticatedSize is the length of a descriptor's times and flags, which the AEAD covers.
	authenticatedSize = 8 + 8 + 1
	seekFlag          = 1

	// A chunk ends once it has fullChunk bytes of events. maxPlain leaves room for the last event.
	fullChunk = 512 << 10
	maxPlain  = fullChunk + 2*session.MaxEvent
	// MaxBody bounds the body of a chunk, in bytes.
	MaxBody = maxPlain + 4<<10

	keySize = 32
)

// Descriptor is the unencrypted header of a chunk. A recorded session is a list of chunks, each
// with the events of at most one second as its body, compressed and encrypted. The descriptors form
// a hash chain whose head goes into the audit log, so that no chunk can be altered unnoticed.
type Descriptor struct {
	// From and To are the times of its first and last event, in milliseconds.
	From, To int64
	// Seek is true if a replay can begin with this chunk.
	Seek bool
	// Size and Digest are the length and the SHA-256 of the body.
	Size   int
	Digest [sha256.Size]byte
}

func (d Descriptor) appendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(d.From))
	b = binary.BigEndian.AppendUint64(b, uint64(d.To))
	var flags byte
	if d.Seek {
		flags = seekFlag
	}
	b = append(b, flags)
	b = binary.BigEndian.AppendUint32(b, uint32(d.Size)) // at most MaxBody
	return append(b, d.Digest[:]...)
}

// ParseDescriptor reads the descriptor that b begins with.
func ParseDescriptor(b []byte) (Descriptor, error) {
	if len(b) < DescriptorSize {
		return Descriptor{}, fmt.Errorf("%w: a chunk has only %d bytes", ErrAltered, len(b))
	}

	from := binary.BigEndian.Uint64(b)
	to := binary.BigEndian.Uint64(b[8:])
	flags := b[authenticatedSize-1]
	size := binary.BigEndian.Uint32(b[authenticatedSize:])
	badTimes := from > to || to > math.MaxInt64
	if badTimes || flags > seekFlag || size > MaxBody {
		return Descriptor{}, fmt.Errorf("%w: a chunk has impossible times, flags or size", ErrAltered)
	}

	return Descriptor{
		From: int64(from), To: int64(to),
		Seek: flags == seekFlag, Size: int(size), Digest: [sha256.Size]byte(b[authenticatedSize+4:]),
	}, nil
}

// Chained returns the head of the hash chain after this chunk, given the head before it.
func (d Descriptor) Chained(head [sha256.Size]byte) [sha256.Size]byte {
	return sha256.Sum256(d.appendTo(head[:]))
}

// Event is one thing that happened in a session.
type Event struct {
	// Millis is its time from the recording's start.
	Millis int64
	Kind   session.EventKind
	Data   []byte
}

func (e Event) appendTo(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(e.Millis))
	b = append(b, byte(e.Kind))
	b = binary.AppendUvarint(b, uint64(len(e.Data)))
	return append(b, e.Data...)
}

// parseEvents parses the events of a chunk. Their Data points into b.
func parseEvents(b []byte) (events []Event, _ error) {
	for len(b) > 0 {
		millis, n := binary.Uvarint(b)
		if n <= 0 || n == len(b) || millis > math.MaxInt64 {
			return nil, fmt.Errorf("%w: an event has no time or kind", ErrAltered)
		}
		kind := session.EventKind(b[n])
		b = b[n+1:]

		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return nil, fmt.Errorf("%w: an event is longer than its chunk", ErrAltered)
		}
		b = b[n:]

		events = append(events, Event{Millis: int64(millis), Kind: kind, Data: b[:size:size]})
		b = b[size:]
	}
	return events, nil
}

func newAEAD(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, fmt.Errorf("the recording's key: %w", err)
	}
	return cipher.NewGCM(block)
}

func chunkNonce(index uint64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 4, 12), index)
}

// sealChunk encrypts compressed events into a chunk, and fills in the size and the digest of d.
func sealChunk(aead cipher.AEAD, index uint64, d *Descriptor, compressed []byte) []byte {
	chunk := make([]byte, DescriptorSize, DescriptorSize+len(compressed)+aead.Overhead())
	chunk = aead.Seal(chunk, chunkNonce(index), compressed, d.appendTo(nil)[:authenticatedSize])
	d.Size = len(chunk) - DescriptorSize
	d.Digest = sha256.Sum256(chunk[DescriptorSize:])
	copy(chunk, d.appendTo(nil))
	return chunk
}

// Cipher decrypts the chunks of one recording. It is safe for concurrent use.
type Cipher struct {
	aead    cipher.AEAD
	decoder *zstd.Decoder
}

// NewCipher returns the Cipher for a recording's key, which comes from UnsealKey.
func NewCipher(key []byte) (*Cipher, error) {
	aead, err := newAEAD(key)
	if err != nil {
		return nil, err
	}
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxPlain))
	return &Cipher{aead: aead, decoder: decoder}, err
}

// Open checks the body of the chunk at index against its descriptor d, and returns its events.
func (c *Cipher) Open(index uint64, d Descriptor, body []byte) ([]Event, error) {
	if sha256.Sum256(body) != d.Digest {
		return nil, fmt.Errorf("%w: chunk %d has another hash", ErrAltered, index)
	}

	compressed, err := c.aead.Open(nil, chunkNonce(index), body, d.appendTo(nil)[:authenticatedSize])
	if err != nil {
		return nil, fmt.Errorf("%w: chunk %d was not encrypted for that place", ErrAltered, index)
	}

	plain, err := c.decoder.DecodeAll(compressed, nil)
	if err != nil {
		return nil, fmt.Errorf("%w: chunk %d: %w", ErrAltered, index, err)
	}
	return parseEvents(plain)
}
