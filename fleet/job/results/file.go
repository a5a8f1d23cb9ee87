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

// The file is a series of frames: the length and the CRC-32 of a ResultRecord, four
// bytes each and big-endian, and then the record.
const frameHeader = 8

var errDamaged = errors.New("a record is damaged")

func appendFrame(b []byte, r *jobv1.ResultRecord) []byte {
	body, _ := proto.Marshal(r)                             // its text was decoded, or has passed admit
	b = binary.BigEndian.AppendUint32(b, uint32(len(body))) // bounded by admit
	b = binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(body))
	return append(b, body...)
}

// readFrame gives a record and the size of its frame.
func readFrame(from io.Reader) (*jobv1.ResultRecord, int, error) {
	var header [frameHeader]byte
	if _, err := io.ReadFull(from, header[:]); err != nil {
		return nil, 0, err
	}
	size := binary.BigEndian.Uint32(header[:])
	if size == 0 || size > maxEntry {
		return nil, 0, errDamaged
	}
	body := make([]byte, size)
	r := &jobv1.ResultRecord{}
	if _, err := io.ReadFull(from, body); err != nil || crc32.ChecksumIEEE(body) != binary.BigEndian.Uint32(header[4:]) || proto.Unmarshal(body, r) != nil {
		return nil, 0, errDamaged
	}
	return r, frameHeader + len(body), nil
}

func readAt(f *os.File, e *Entry) (*jobv1.StoredResult, error) {
	r, _, err := readFrame(io.NewSectionReader(f, e.at, int64(e.size)))
	return r.GetResult(), err
}

// place appends the entry's frame to frames, which will start at an offset of the file.
func (e *Entry) place(frames []byte, offset int64, stored *jobv1.StoredResult) []byte {
	before := len(frames)
	frames = appendFrame(frames, &jobv1.ResultRecord{What: &jobv1.ResultRecord_Result{Result: stored}})
	e.locate(offset+int64(before), len(frames)-before, stored.GetResult())
	return frames
}

func (e *Entry) locate(at int64, size int, r *jobv1.Result) {
	bulk := proto.Size(&jobv1.Result{Stdout: r.GetStdout(), Stderr: r.GetStderr(), Changes: r.GetChanges()})
	e.at = at
	e.size = int32(size) // bounded by admit
	e.bulk = int32(bulk) // bounded by admit
}

// load reads the file up to its first damage. Cursors come after what they cover, so
// whatever is lost is asked for again.
func (s *Store) load() {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, err := os.Open(s.cfg.File)
	if err == nil {
		defer f.Close()
	}
	for from := bufio.NewReaderSize(f, 256<<10); err == nil; {
		var r *jobv1.ResultRecord
		var size int
		if r, size, err = readFrame(from); err != nil {
			break
		}
		if in, ok := describe(r.GetResult()); ok {
			in.entry.locate(s.end, size, in.stored.GetResult())
			s.index(in)
			s.sequence = in.entry.sequence
		} else if c := r.GetCursor(); len(c.GetNode()) == len(identity.NodeID{}) {
			s.cursors[sourceOf(c)] = c
		}
		s.end += int64(size)
	}
	if !errors.Is(err, io.EOF) && !errors.Is(err, fs.ErrNotExist) {
		s.cfg.Log.Warn("some job results were lost and are asked for again", "err", err)
	}
}

// extend writes at the end of what is known to be good. It gives the file if it has
// opened it.
func (s *Store) extend(frames []byte) (*os.File, error) {
	f, err := os.OpenFile(s.cfg.File, os.O_WRONLY|os.O_CREATE, 0o600)
	if errors.Is(err, fs.ErrNotExist) && os.MkdirAll(filepath.Dir(s.cfg.File), 0o700) == nil {
		f, err = os.OpenFile(s.cfg.File, os.O_WRONLY|os.O_CREATE, 0o600)
	}
	if err != nil {
		return nil, err
	}
	if err := f.Truncate(s.end); err != nil {
		return f, err
	}
	if _, err := f.WriteAt(frames, s.end); err != nil {
		return f, err
	}
	s.end += int64(len(frames))
	return f, nil
}
