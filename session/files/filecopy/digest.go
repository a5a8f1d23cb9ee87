package filecopy

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"os"
)

const (
	keySize = 16
	sumSize = 16
)

type checksum [sumSize]byte

// digest is a keyed hash of a file: GMAC (NIST SP 800-38D) of each block, with the
// previous tag and the offset as its nonce. The key is new for every attempt, so
// no file can be prepared to collide. Blocks of zeros are left out, which makes
// holes free. A copy of the value continues independently.
type digest struct {
	mac cipher.AEAD
	tag [16]byte
}

func newDigest(key [keySize]byte) (digest, error) {
	block, err := aes.NewCipher(key[:])
	if err != nil {
		return digest{}, err
	}
	mac, err := cipher.NewGCM(block)
	return digest{mac: mac}, err
}

func (d *digest) add(offset int64, block []byte) {
	if allZero(block) {
		return
	}

	nonce := [12]byte(d.tag[:])
	binary.BigEndian.PutUint64(nonce[:], binary.BigEndian.Uint64(nonce[:])^uint64(offset))
	d.mac.Seal(d.tag[:0], nonce[:], nil, block)
}

// finalSum returns the checksum of a file of that size. It hashes the tag once more, because anyone
// with the key could solve a bare tag for the contents of a short file.
func (d *digest) finalSum(size int64) checksum {
	h := sha256.Sum256(binary.BigEndian.AppendUint64(d.tag[:], uint64(size)))
	return checksum(h[:])
}

func allZero(b []byte) bool {
	if len(b) == 0 {
		return true
	}
	// The first byte is zero, and every other byte equals the one before it.
	return b[0] == 0 && bytes.Equal(b[1:], b[:len(b)-1])
}

// blockReader reads a file one block at a time.
type blockReader struct {
	file   *os.File
	sparse bool
	buffer func() []byte // returns blockSize bytes to read into; called before each read
}

// readRange visits the blocks between two offsets, except a sparse file's holes. It returns the
// offset at which it stopped, which is less than to if the file is shorter.
func (b blockReader) readRange(ctx context.Context, from, to int64, visit func(offset int64, block []byte) error) (int64, error) {
	for from < to {
		if err := ctx.Err(); err != nil {
			return from, err
		}
		if b.sparse {
			from = max(from, min(nextData(b.file, from), to-1)/blockSize*blockSize)
		}

		block := b.buffer()[:min(blockSize, to-from)]
		n, err := b.file.ReadAt(block, from)
		if err != nil && !errors.Is(err, io.EOF) {
			return from, err
		}

		if n > 0 && (!b.sparse || !allZero(block[:n])) {
			if err := visit(from, block[:n]); err != nil {
				return from, err
			}
		}

		from += int64(n)
		if n < len(block) {
			break
		}
	}
	return from, nil
}

// hashPrefix adds the first length bytes to d, and reports whether all could be read.
func (b blockReader) hashPrefix(ctx context.Context, d *digest, length int64) bool {
	end, err := b.readRange(ctx, 0, length, func(offset int64, block []byte) error {
		d.add(offset, block)
		return nil
	})
	return err == nil && end == length
}
