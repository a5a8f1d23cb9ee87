package results

import (
	"bufio"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"google.golang.org/protobuf/proto"

	jobv1 "warren/api/warren/job/v1"
	"warren/mesh/identity"
)

// The results file is a series of frames. Each has the length and the CRC-32 of a ResultRecord,
// four bytes each and big-endian, and then the record. A record is either a job's result, or a
// cursor, which says how far the results from one machine or controller have been stored.
const frameHeader = 8

var errDamaged = errors.New("a record is damaged")

func appendFrame(b []byte, r *jobv1.ResultRecord) []byte {
	// Marshal cannot fail, since the record's text was decoded or has passed sanitiseResult, which
	// also bounds the size.
	body, _ := proto.Marshal(r)
	b = binary.BigEndian.AppendUint32(b, uint32(len(body)))
	b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(body))
	return append(b, body...)
}

// readFrame returns the next record and the size of its frame.
func readFrame(reader io.Reader) (*jobv1.ResultRecord, int, error) {
	var header [frameHeader]byte
	if _, err := io.ReadFull(reader, header[:]); err != nil {
		return nil, 0, err
	}
	size := binary.BigEndian.Uint32(header[:])
	if size == 0 || size > maxEntry {
		return nil, 0, errDamaged
	}

	body := make([]byte, size)
	r := &jobv1.ResultRecord{}
	if _, err := io.ReadFull(reader, body); err != nil || crc32.ChecksumIEEE(body) != binary.BigEndian.Uint32(header[4:]) || proto.Unmarshal(body, r) != nil {
		return nil, 0, errDamaged
	}
	return r, frameHeader + len(body), nil
}

func readStoredResult(f *os.File, e *Entry) (*jobv1.StoredResult, error) {
	r, _, err := readFrame(io.NewSectionReader(f, e.offset, int64(e.size)))
	return r.GetResult(), err
}

// appendResultFrame appends the frame of stored to frames, and records in e where the frame will
// be. offset is the position in the file at which frames will be written.
func (e *Entry) appendResultFrame(frames []byte, offset int64, stored *jobv1.StoredResult) []byte {
	before := len(frames)
	frames = appendFrame(frames, &jobv1.ResultRecord{What: &jobv1.ResultRecord_Result{Result: stored}})
	e.setLocation(offset+int64(before), len(frames)-before, stored.GetResult())
	return frames
}

func (e *Entry) setLocation(offset int64, size int, r *jobv1.Result) {
	outputSize := proto.Size(&jobv1.Result{Stdout: r.GetStdout(), Stderr: r.GetStderr(), Changes: r.GetChanges()})
	e.offset = offset
	e.size = int32(size)             // bounded by sanitiseResult
	e.outputSize = int32(outputSize) // bounded by sanitiseResult
}

// loadFile builds the index from the file, up to the first damaged frame. A cursor is written after
// the results that it covers, so lost results are requested again.
func (s *Store) loadFile() {
	s.mu.Lock()
	defer s.mu.Unlock()

	f, err := os.Open(s.cfg.File)
	if err == nil {
		defer f.Close()
	}

	for reader := bufio.NewReaderSize(f, 256<<10); err == nil; {
		var r *jobv1.ResultRecord
		var size int
		if r, size, err = readFrame(reader); err != nil {
			break
		}

		if in, ok := newIncoming(r.GetResult()); ok {
			in.entry.setLocation(s.fileSize, size, in.stored.GetResult())
			s.addToIndex(in)
			s.sequence = in.entry.sequence
		} else if c := r.GetCursor(); len(c.GetNode()) == len(identity.NodeID{}) {
			s.cursors[sourceOf(c)] = c
		}
		s.fileSize += int64(size)
	}

	if !errors.Is(err, io.EOF) && !errors.Is(err, fs.ErrNotExist) {
		s.cfg.Log.Warn("some job results were lost and are asked for again", "err", err)
	}
}

// appendToFile writes frames after the last intact frame. If it has opened the file, it returns the
// file for the caller to close, even with an error.
func (s *Store) appendToFile(frames []byte) (*os.File, error) {
	f, err := os.OpenFile(s.cfg.File, os.O_WRONLY|os.O_CREATE, 0o600)
	if errors.Is(err, fs.ErrNotExist) && os.MkdirAll(filepath.Dir(s.cfg.File), 0o700) == nil {
		f, err = os.OpenFile(s.cfg.File, os.O_WRONLY|os.O_CREATE, 0o600)
	}
	if err != nil {
		return nil, err
	}

	if err := f.Truncate(s.fileSize); err != nil {
		return f, err
	}
	if _, err := f.WriteAt(frames, s.fileSize); err != nil {
		return f, err
	}
	s.fileSize += int64(len(frames))
	return f, nil
}
