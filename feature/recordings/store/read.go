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
	// PageSize is how many recordings Find returns.
	PageSize = 200
	// MaxFetch is how many bytes Fetch returns at most. It is more than any chunk has.
	MaxFetch = 1 << 20
	// maxDescriptors is how many Index returns.
	maxDescriptors = 16_000
	// maxKeys bounds the keys that are passed on for one recording.
	maxKeys = 256
)

// Find lists one page of recordings, the newest first.
func (s *Store) Find(req *recordingv1.FindRequest) (*recordingv1.FindResponse, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	type name struct{ node, id string }
	var names []name
	all := len(req.GetNodes())+len(req.GetCustomers())+len(req.GetHosts()) == 0
	for node, d := range s.devices {
		wholeDevice := all || slices.Contains(req.GetNodes(), node)
		for _, e := range d.entries {
			selected := wholeDevice || slices.Contains(req.GetCustomers(), e.customer) || slices.Contains(req.GetHosts(), e.host)
			named := strings.HasPrefix(e.id, req.GetPrefix()) || strings.HasPrefix(e.session, req.GetPrefix())
			isOnPage := req.GetBefore() == "" || e.id < req.GetBefore()
			if selected && named && isOnPage {
				names = append(names, name{node, e.id})
			}
		}
	}
	slices.SortFunc(names, func(a, b name) int { return cmp.Compare(b.id, a.id) })
	out := &recordingv1.FindResponse{Total: uint32(len(names))}
	for _, n := range names[:min(len(names), PageSize)] {
		stored, err := s.lookUp(n.node, n.id)
		if err != nil {
			return nil, err
		}
		// The reader finds out that a damaged entry has neither header nor notes.
		out.Recordings = append(out.Recordings, cmp.Or(stored, &recordingv1.Stored{Node: n.node, Id: n.id}))
	}
	return out, nil
}

// readChunks calls read with the part of a recording's file that counts.
func (s *Store) readChunks(node, id string, read func(*io.SectionReader) error) error {
	s.mu.Lock()
	stored, err := s.read(node, id)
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

// Index returns the descriptors from an offset on. A damaged one is the last.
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

// Fetch returns a part of a recording's chunks, and less of it at the end of the file.
func (s *Store) Fetch(req *recordingv1.FetchRequest) (*recordingv1.FetchResponse, error) {
	out := &recordingv1.FetchResponse{}
	return out, s.readChunks(req.GetNode(), req.GetId(), func(file *io.SectionReader) error {
		part := make([]byte, min(max(req.GetLength(), 0), MaxFetch))
		n, err := file.ReadAt(part, req.GetOffset())
		out.Chunks = part[:n]
		return err
	})
}

// AddKeys stores keys for further admins. A machine's new key replaces its old one.
func (s *Store) AddKeys(req *recordingv1.AddKeysRequest) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	stored, err := s.read(req.GetNode(), req.GetId())
	if errors.Is(err, fs.ErrNotExist) { // it was erased meanwhile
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
	return s.write(stored)
}
