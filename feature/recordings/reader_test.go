package recordings

import (
	"context"
	"crypto/sha256"
	"slices"
	"strings"
	"testing"
	"time"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/api/warren/recording/v1/recordingv1connect"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/audit"
	"warren/feature/recordings/recordingstest"
	"warren/feature/recordings/store"
	"warren/mesh/identity"
	"warren/node/fault"
	"warren/session/recording"
)

// fakeController hands out whatever chunks a test has left it, and claims to have the right ones.
type fakeController struct {
	recordingv1connect.RecordingStoreServiceClient
	stored *recordingv1.Stored
	chunks [][]byte
}

func (c *fakeController) Index(_ context.Context, req *recordingv1.IndexRequest) (*recordingv1.IndexResponse, error) {
	out := &recordingv1.IndexResponse{}
	var offset int64
	for _, chunk := range c.chunks {
		if offset == req.GetOffset() { // one at a time, so that the reader has to ask again
			out.Descriptors = chunk[:recording.DescriptorSize]
		}
		offset += int64(len(chunk))
	}
	return out, nil
}

func (c *fakeController) Fetch(_ context.Context, req *recordingv1.FetchRequest) (*recordingv1.FetchResponse, error) {
	file := slices.Concat(c.chunks...)
	size := int64(len(file))
	return &recordingv1.FetchResponse{Chunks: file[min(req.GetOffset(), size):min(req.GetOffset()+req.GetLength(), size)]}, nil
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// controllerOf stores what a device has recorded, in a real store.
func controllerOf(t *testing.T, d *recordingstest.Device) *fakeController {
	s := must(store.Open(store.Config{Dir: t.TempDir()}))
	must(s.Receive(d.Lane, time.Now()))
	if err := s.ReadAudit(*d.Log, time.Now()); err != nil {
		t.Fatal(err)
	}
	c := &fakeController{stored: must(s.Find(nil)).GetRecordings()[0]}
	file := must(s.Fetch(&recordingv1.FetchRequest{Node: c.stored.GetNode(), Id: c.stored.GetId(), Length: store.MaxFetch})).GetChunks()
	for len(file) > 0 {
		size := recording.DescriptorSize + must(recording.ParseDescriptor(file)).Size
		c.chunks = append(c.chunks, file[:size])
		file = file[size:]
	}
	return c
}

// play returns the output of a recording, and its state or the kind of its fault.
func play(t *testing.T, admin identity.NodeKey, controllers ...*fakeController) string {
	var copies []replica
	for _, c := range controllers {
		copies = append(copies, replica{Stored: c.stored, controller: "hq", client: c})
	}
	var output strings.Builder
	described := &recordingv1.Recording{}
	r, err := openReader(t.Context(), newVerifiedRecording(copies, identity.MeshID{}, admin))
	if err == nil {
		r.correctDescription(described)
		_, err = r.readChunks(t.Context(), 0, func(events []recording.Event) bool {
			for _, e := range events {
				output.Write(e.Data)
			}
			return true
		})
	}
	if err != nil {
		described.State = map[fault.Kind]string{fault.Conflict: "refused", fault.Denied: "locked", fault.Unavailable: "absent"}[fault.KindOf(err)]
	}
	return output.String() + " " + described.GetState()
}

func TestNoControllerChangesARecordingUnnoticed(t *testing.T) {
	rehash := func(chunk []byte) {
		digest := sha256.Sum256(chunk[recording.DescriptorSize:])
		copy(chunk[recording.DescriptorSize-len(digest):], digest[:])
	}
	other := recordingstest.NewDevice(t, new(audit.Log))
	other.Note(warrenv1.NoteKind_NOTE_KIND_ENDED, other.Record("acme", "x"))
	foreign := controllerOf(t, other).stored
	for name, c := range map[string]struct {
		change func(*fakeController)
		// What is played of a recording that has ended, and of one whose node was killed.
		ended, killed string
	}{
		"nothing":          {func(*fakeController) {}, "abc complete", "abc unfinished"},
		"drops the last":   {func(c *fakeController) { c.chunks = c.chunks[:2] }, "ab missing", "ab unfinished"},
		"drops the second": {func(c *fakeController) { c.chunks = slices.Delete(c.chunks, 1, 2) }, "a refused", "a refused"},
		"reorders":         {func(c *fakeController) { slices.Reverse(c.chunks[1:]) }, " refused", "a refused"},
		"repeats":          {func(c *fakeController) { c.chunks[2] = c.chunks[1] }, " refused", "ab refused"},
		"flips a bit":      {func(c *fakeController) { c.chunks[1][60] ^= 1 }, "a refused", "a refused"},
		"changes a time":   {func(c *fakeController) { c.chunks[1][9]++ }, " refused", "a refused"},
		"flips a bit and mends the digest": {func(c *fakeController) {
			c.chunks[1][60] ^= 1
			rehash(c.chunks[1])
		}, " refused", "a refused"},
		"hides the last note":       {func(c *fakeController) { c.stored.Confirmed = nil }, "abc unfinished", "abc unfinished"},
		"shows another's last note": {func(c *fakeController) { c.stored.Confirmed = foreign.GetConfirmed() }, "abc unfinished", "abc unfinished"},
		"shows another's header":    {func(c *fakeController) { c.stored.Header = foreign.GetHeader() }, " refused", " refused"},
		"drops all":                 {func(c *fakeController) { c.stored.Header = nil }, " absent", " absent"},
	} {
		t.Run(name, func(t *testing.T) {
			d := recordingstest.NewDevice(t, new(audit.Log))
			mark := d.Record("acme", "a", "b", "c")
			killed := controllerOf(t, d)
			d.Note(warrenv1.NoteKind_NOTE_KIND_ENDED, mark)
			ended, honest := controllerOf(t, d), controllerOf(t, d)
			c.change(killed)
			c.change(ended)
			got := []string{play(t, d.Admin, ended), play(t, d.Admin, killed), play(t, d.Admin, ended, honest), play(t, d.Admin, honest, ended)}
			if want := []string{c.ended, c.killed, "abc complete", "abc complete"}; !slices.Equal(got, want) {
				t.Errorf("alone, killed, and before and after an honest controller it plays %q, want %q", got, want)
			}
		})
	}
}

func TestAnotherMachineHasNoKey(t *testing.T) {
	d := recordingstest.NewDevice(t, new(audit.Log))
	d.Record("acme", "a")
	if got := play(t, d.Key, controllerOf(t, d)); got != " locked" {
		t.Errorf("it plays %q", got)
	}
}

func TestSeek(t *testing.T) {
	r := &reader{}
	for i, seek := range []bool{true, false, true, false, true, false} {
		r.chunks = append(r.chunks, chunk{Descriptor: recording.Descriptor{From: int64(100 + 1000*i), Seek: seek}})
	}
	got := []int{r.findSeekPoint(0, 1), r.findSeekPoint(2099, 1), r.findSeekPoint(2100, 1), r.findSeekPoint(9000, 1), r.findSeekPoint(9000, 2), r.findSeekPoint(1500, 2)}
	if want := []int{0, 0, 2, 4, 2, 0}; !slices.Equal(got, want) {
		t.Errorf("the seeks begin at %v, want %v", got, want)
	}
}
