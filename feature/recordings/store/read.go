package store

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/session/recording"
)

const (
	// PageSize is the most recordings that Find returns.
	PageSize = 200
	// MaxFetch is the most bytes that Fetch returns. It is larger than any chunk.
	MaxFetch = 1 << 20
	// maxDescriptors is the most chunk descriptors that Index returns.
	maxDescriptors = 16_000
	// maxKeys is the most keys of later admins that are kept for one recording.
	maxKeys = 256
)

// Find lists one page of recordings, the newest first.
func (s *Store) Find(req *recordingv1.FindRequest) (*recordingv1.FindResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	type recordingKey struct{ node, id string }
	var matches []recordingKey
	selectsAll := len(req.GetNodes())+len(req.GetCustomers())+len(req.GetHosts()) == 0
	for node, d := range s.devices {
		wholeDevice := selectsAll || slices.Contains(req.GetNodes(), node)
		for _, e := range d.entries {
			isSelected := wholeDevice || slices.Contains(req.GetCustomers(), e.customer) || slices.Contains(req.GetHosts(), e.host)
			hasPrefix := strings.HasPrefix(e.id, req.GetPrefix()) || strings.HasPrefix(e.session, req.GetPrefix())
			isOnPage := req.GetBefore() == "" || e.id < req.GetBefore()
			if isSelected && hasPrefix && isOnPage {
				matches = append(matches, recordingKey{node, e.id})
			}
		}
	}

	slices.SortFunc(matches, func(a, b recordingKey) int { return cmp.Compare(b.id, a.id) })
	out := &recordingv1.FindResponse{Total: uint32(len(matches))}
	for _, match := range matches[:min(len(matches), PageSize)] {
		stored, err := s.readEntryOrNil(match.node, match.id)
		if err != nil {
			return nil, err
		}
		// A damaged entry is listed with only its IDs. The admin's machine then finds that it has
		// neither header nor notes.
		out.Recordings = append(out.Recordings, cmp.Or(stored, &recordingv1.Stored{Node: match.node, Id: match.id}))
	}
	return out, nil
}

// readChunks calls read with the valid part of a recording's chunk file, unless that is empty. It
// ignores io.EOF from read.
func (s *Store) readChunks(node, id string, read func(*io.SectionReader) error) error {
	s.mu.Lock()
	stored, err := s.readEntry(node, id)
	s.mu.Unlock()
	if err != nil || stored.GetBytes() == 0 {
		return err
	}

	f, err := os.Open(s.path(node, id+chunksSuffix))
	if err != nil {
		return err
	}
	defer f.Close()
	if err := read(io.NewSectionReader(f, 0, stored.GetBytes())); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// Index returns the descriptors of a recording's chunks, from a file offset on. If a descriptor is
// damaged, it is the last one returned.
func (s *Store) Index(req *recordingv1.IndexRequest) (*recordingv1.IndexResponse, error) {
	out := &recordingv1.IndexResponse{}
	return out, s.readChunks(req.GetNode(), req.GetId(), func(file *io.SectionReader) error {
		offset := req.GetOffset()
		raw := make([]byte, recording.DescriptorSize)
		for range maxDescriptors {
			if _, err := file.ReadAt(raw, offset); err != nil {
				return err
			}
			out.Descriptors = append(out.Descriptors, raw...)
			d, err := recording.ParseDescriptor(raw)
			if err != nil {
				break
			}
			offset += int64(recording.DescriptorSize + d.Size)
		}
		return nil
	})
}

// Fetch returns a range of a recording's chunk file. The result is shorter than requested if the
// file ends first.
func (s *Store) Fetch(req *recordingv1.FetchRequest) (*recordingv1.FetchResponse, error) {
	out := &recordingv1.FetchResponse{}
	return out, s.readChunks(req.GetNode(), req.GetId(), func(file *io.SectionReader) error {
		part := make([]byte, min(max(req.GetLength(), 0), MaxFetch))
		n, err := file.ReadAt(part, req.GetOffset())
		out.Chunks = part[:n]
		return err
	})
}

// AddKeys stores a recording's key for further admins. A new key for a machine replaces that
// machine's old one.
func (s *Store) AddKeys(req *recordingv1.AddKeysRequest) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	stored, err := s.readEntry(req.GetNode(), req.GetId())
	if errors.Is(err, fs.ErrNotExist) { // the recording has been erased meanwhile
		return nil
	}
	if err != nil {
		return err
	}

	for _, key := range req.GetKeys() {
		stored.Keys = slices.DeleteFunc(stored.Keys, func(old *recordingv1.SealedKey) bool { return old.GetNode() == key.GetNode() })
		stored.Keys = append(stored.Keys, key)
	}
	stored.Keys = stored.Keys[max(0, len(stored.Keys)-maxKeys):]
	return s.writeEntry(stored)
}
