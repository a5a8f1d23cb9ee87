package recording

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"

	recordingv1 "warren/api/warren/recording/v1"
	"warren/mesh/identity"
	"warren/session"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// tape is a Writer that runs, and what it has put and noted.
type tape struct {
	*Writer
	device, admin identity.NodeKey
	end           func() error

	mu      sync.Mutex
	pieces  []*recordingv1.Piece
	notes   []string
	failure error
}

func newTape(t *testing.T) *tape {
	p := &tape{device: must(identity.NewNodeKey()), admin: must(identity.NewNodeKey())}
	header := &recordingv1.Header{Mesh: make([]byte, len(identity.MeshID{})), Kind: session.TerminalRecording, Customer: "acme"}
	p.Writer = must(Begin(Config{Header: header, Key: p.device, Readers: []ed25519.PublicKey{p.admin.Public()}, Put: p.take}))
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- p.Run(ctx, func(note string) { p.notes = append(p.notes, note) }) }()
	p.end = func() error {
		cancel()
		return <-ended
	}
	return p
}

func (p *tape) take(raw []byte) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failure != nil {
		return p.failure
	}
	piece := &recordingv1.Piece{}
	p.pieces = append(p.pieces, piece)
	return proto.Unmarshal(raw, piece)
}

func (p *tape) header() *recordingv1.Header {
	return must(OpenHeader(p.pieces[0].GetHeader(), identity.MeshID{}, p.device.ID().String()))
}

// played returns all that was put, and the mark that it amounts to.
func (p *tape) played() (events []Event, mark Mark) {
	p.mu.Lock()
	defer p.mu.Unlock()
	cipher := must(NewCipher(UnsealKey(p.header(), nil, p.admin)))
	mark = Mark{Kind: session.TerminalRecording, ID: p.header().GetId(), Head: identity.HashOf(p.pieces[0].GetHeader())}
	for _, piece := range p.pieces[1:] {
		d := must(ParseDescriptor(piece.GetChunk()))
		events = append(events, must(cipher.Open(mark.Chunks, d, piece.GetChunk()[DescriptorSize:]))...)
		mark.Head = d.Chained(mark.Head)
		mark.Chunks++
	}
	return events, mark
}

func TestEventsAreStoredWithinASecondAndConfirmedEveryTenMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTape(t)
		time.Sleep(1500 * time.Millisecond)
		p.Add(session.EventOutput, []byte("hello"))
		time.Sleep(time.Second)
		synctest.Wait()
		events, mark := p.played()
		if diff := cmp.Diff([]Event{{1500, session.EventOutput, []byte("hello")}}, events); diff != "" {
			t.Errorf("-want +got:\n%s", diff)
		}
		time.Sleep(time.Hour)
		synctest.Wait()
		if want := []string{mark.String()}; !slices.Equal(p.notes, want) || len(p.pieces) != 2 {
			t.Errorf("an idle hour made %d pieces and the notes %q, want 2 and %q", len(p.pieces), p.notes, want)
		}
		err := p.end()
		if _, mark = p.played(); err != nil || p.Mark() != mark.String() {
			t.Errorf("it ends with %v and the mark %q, want %q", err, p.Mark(), mark)
		}
		if last := must(ParseDescriptor(p.pieces[2].GetChunk())); last.To != 3_602_500 {
			t.Errorf("the recording ends at %d ms", last.To)
		}
	})
}

func TestAFloodIsStoredWhole(t *testing.T) {
	p := newTape(t)
	const count = 3 * maxWaiting * fullChunk / session.MaxEvent
	for i := range count {
		p.Add(session.EventOutput, bytes.Repeat([]byte{byte(i)}, session.MaxEvent))
	}
	err := p.end()
	events, _ := p.played()
	if err != nil || len(events) != count {
		t.Fatalf("%d of %d events: %v", len(events), count, err)
	}
	for i, e := range events {
		if bytes.Count(e.Data, []byte{byte(i)}) != session.MaxEvent {
			t.Fatalf("event %d has other data", i)
		}
	}
}

func TestAFailureCutsTheRecordingAndBlocksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTape(t)
		p.Add(session.EventOutput, []byte("kept"))
		time.Sleep(2 * time.Second)
		full := errors.New("full")
		p.mu.Lock()
		p.failure = full
		p.mu.Unlock()
		for range 1000 {
			p.Add(session.EventOutput, make([]byte, session.MaxEvent))
		}
		err := p.end()
		events, mark := p.played()
		mark.Cut = true
		if !errors.Is(err, full) || len(events) != 1 || p.Mark() != mark.String() {
			t.Errorf("it ends with %v, %d events and the mark %q, want %q", err, len(events), p.Mark(), mark)
		}
	})
}

func TestOnlyTheAdminsKeyOpensARecording(t *testing.T) {
	p := newTape(t)
	_ = p.end()
	h, later := p.header(), must(identity.NewNodeKey())
	key := UnsealKey(h, nil, p.admin)
	planted := must(SealKey(h.GetId(), make([]byte, keySize), later.Public()))
	passed := must(SealKey(h.GetId(), key, later.Public()))
	if UnsealKey(h, nil, p.device) != nil || UnsealKey(h, []*recordingv1.SealedKey{planted}, later) != nil {
		t.Error("the device has the key, or a key that a controller has planted counts")
	}
	if got := UnsealKey(h, []*recordingv1.SealedKey{planted, passed}, later); key == nil || !bytes.Equal(got, key) {
		t.Error("a key that was passed on does not count")
	}
	if _, err := OpenHeader(p.pieces[0].GetHeader(), identity.MeshID{}, later.ID().String()); !errors.Is(err, ErrAltered) {
		t.Errorf("a header counts for another device: %v", err)
	}
}

func castOf(t *testing.T, events ...Event) (header castHeader, lines [][]any) {
	t.Helper()
	var file bytes.Buffer
	cast := NewCast(&file, "a title", time.Unix(1700000000, 0))
	for _, e := range events {
		if err := cast.Add(e); err != nil {
			t.Fatal(err)
		}
	}
	if err := cast.Close(); err != nil || !utf8.Valid(file.Bytes()) {
		t.Fatalf("%v: %q", err, file.Bytes())
	}
	decoder := json.NewDecoder(&file)
	err := decoder.Decode(&header)
	for err == nil && decoder.More() {
		lines = append(lines, nil)
		err = decoder.Decode(&lines[len(lines)-1])
	}
	if err != nil {
		t.Fatal(err)
	}
	return header, lines
}

func TestCast(t *testing.T) {
	header, lines := castOf(t,
		Event{0, session.EventSize, []byte("100x30")}, Event{0, session.EventCommand, []byte("top -b")},
		Event{1250, session.EventOutput, []byte("a\xff\"<b>")}, Event{2000, session.EventSize, []byte("90x20")},
	)
	if want := (castHeader{2, 100, 30, 1700000000, "top -b", "a title"}); header != want {
		t.Errorf("the header is %+v, want %+v", header, want)
	}
	if diff := cmp.Diff([][]any{{1.25, "o", "a\ufffd\"<b>"}, {2.0, "r", "90x20"}}, lines); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestCastJoinsCharactersAndMutesQueriesWhereverOutputIsCut(t *testing.T) {
	const output = "ä€😀\x1b[6n\x1b[31mred\x1b]11;?\x1b\\\x1b]52;c;YQ==\a\x1bP$qm\x1b\\\x1b]0;title\aend"
	for size := 1; size <= len(output); size++ {
		var events []Event
		for piece := range slices.Chunk([]byte(output), size) {
			events = append(events, Event{Kind: session.EventOutput, Data: piece})
		}
		_, lines := castOf(t, events...)
		var got strings.Builder
		for _, line := range lines {
			text, _ := line[2].(string)
			got.WriteString(text)
		}
		if want := "ä€😀\x1b[31mred\x1b]0;title\aend"; got.String() != want {
			t.Errorf("in pieces of %d bytes it is %q, want %q", size, got.String(), want)
		}
	}
}

func TestSearch(t *testing.T) {
	s := NewSearch("RM -rf")
	s.Add(Event{5, session.EventCommand, []byte("sh -c rm -rf a")})
	s.Add(Event{900, session.EventOutput, []byte("nothing\r\n$ r\x1b[1mm -")})
	s.Add(Event{1000, session.EventOutput, []byte("RF <b>\u202e\u009b\x1b]0;x\a\r\nmore")})
	var got []string
	for _, m := range s.Matches() {
		got = append(got, (time.Duration(m.GetMillis())*time.Millisecond).String()+" "+m.GetLine())
	}
	if want := []string{"5ms sh -c rm -rf a", "1s $ rm -RF <b>"}; !slices.Equal(got, want) {
		t.Errorf("it finds %q, want %q", got, want)
	}
}

func TestAMatchIsAtTheMomentWhenItsTextAppears(t *testing.T) {
	s := NewSearch("  PRUFEN  sie ")
	s.Add(Event{1000, session.EventOutput, []byte("start\r\nBitte prü")})
	s.Add(Event{2000, session.EventOutput, []byte("fen   Sie: ")})
	s.Add(Event{3000, session.EventOutput, []byte("j")})
	s.Add(Event{60_000, session.EventOutput, []byte("\r\n\x1b[2J")})
	if got := s.Matches(); len(got) != 1 || got[0].GetMillis() != 2000 || got[0].GetLine() != "Bitte prüfen   Sie: j" {
		t.Errorf("it finds %v", got)
	}
}

func TestMarks(t *testing.T) {
	id := newID(time.UnixMilli(1_800_000_000_123))
	if got := Started(id).UnixMilli(); got != 1_800_000_000_123 {
		t.Errorf("%s started at %d", id, got)
	}
	for _, mark := range []Mark{
		{Kind: "terminal", ID: id},
		{Kind: "desktop", ID: id, Customer: "acme-2"},
		{Kind: "command", ID: id, Head: [32]byte{1}},
		{Kind: "terminal", ID: id, Head: [32]byte{1}, Chunks: 7, Cut: true},
	} {
		if got, ok := ParseMark(mark.String() + "; the session was ended: revoked"); !ok || got != mark {
			t.Errorf("%q is read as %+v, %v", mark, got, ok)
		}
		if _, ok := ParseMark("copied " + mark.String()); ok {
			t.Errorf("a file that is called %q passes for a mark", mark)
		}
	}
}

// FuzzRead gives the same bytes to everything that reads what a device or a controller has sent.
func FuzzRead(f *testing.F) {
	f.Add(Event{7, session.EventOutput, []byte("İa\x1b[6n\x1b]0;\xe2\x82")}.appendTo(nil))
	f.Add(Descriptor{From: 1, To: 2, Seek: true, Size: 3}.appendTo(nil))
	f.Add([]byte(Mark{Kind: "terminal", ID: newID(time.UnixMilli(1)), Head: [32]byte{1}}.String()))
	f.Fuzz(func(t *testing.T, b []byte) {
		if d, err := ParseDescriptor(b); err == nil && !bytes.HasPrefix(b, d.appendTo(nil)) {
			t.Errorf("%x is read as %+v", b, d)
		}
		if mark, ok := ParseMark(string(b)); ok && !strings.HasPrefix(string(b), mark.String()) {
			t.Errorf("%q is read as %q", b, mark)
		}
		events, _ := parseEvents(b)
		events = append(events, Event{Kind: session.EventOutput, Data: b})
		search := NewSearch("a")
		for _, e := range events {
			search.Add(e)
		}
		for _, m := range search.Matches() {
			if !utf8.ValidString(m.GetLine()) || strings.ContainsFunc(m.GetLine(), unicode.IsControl) {
				t.Errorf("a match shows %q", m.GetLine())
			}
		}
		castOf(t, events...)
	})
}
