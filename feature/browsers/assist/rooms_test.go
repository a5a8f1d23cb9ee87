package assist

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"
	"github.com/coder/websocket/wsjson"

	browserv1 "warren/api/warren/browser/v1"
	warrenv1 "warren/api/warren/v1"
	"warren/consensus/auditqueue"
	"warren/consensus/trust"
	"warren/feature/browsers/publish"
	"warren/internal/testing/waittest"
	"warren/node/caller"
	"warren/node/fault"
	"warren/node/host"
	"warren/node/host/hosttest"
)

const remote = "192.0.2.7:4711"

// fakeAudit is called with Rooms.mu held.
type fakeAudit struct {
	host.Activity
	kinds []warrenv1.NoteKind
}

func (a *fakeAudit) Note(e auditqueue.Event) { a.kinds = append(a.kinds, e.Kind) }

// fixture has rooms whose public name and ingress are fakes.
type fixture struct {
	*Rooms
	t     *testing.T
	audit *fakeAudit
}

func start(t *testing.T, w *hosttest.World) fixture {
	audit := new(fakeAudit)
	w.Host.Activity = audit
	rooms := New(Config{
		Host:    &w.Host,
		Address: func() (publish.Address, error) { return publish.Address{Origin: "https://owner.help.example"}, nil },
		HoldRoom: func(context.Context, trust.Device, *browserv1.HoldRoomRequest) (*browserv1.HoldRoomResponse, error) {
			return &browserv1.HoldRoomResponse{}, nil
		},
	})
	ended := make(chan error)
	go func() { ended <- rooms.Run(t.Context()) }()
	t.Cleanup(func() { <-ended })
	return fixture{rooms, t, audit}
}

func (f fixture) root() context.Context { return caller.As(f.t.Context(), 0) }

// create returns the first messages of a new room's pages.
func (f fixture) create(ctx context.Context) (guest, technician hello) {
	room, err := f.Create(ctx, &browserv1.CreateRoomRequest{})
	if err != nil {
		f.t.Fatal(err)
	}
	_, words, _ := strings.Cut(room.GetLink(), "#")
	_, key, _ := strings.Cut(room.GetTechnicianLink(), "=")
	return hello{Words: words, Key: rand.Text(), Page: "guest"}, hello{Key: key, Page: "technician"}
}

// expect checks how a page is answered. "" says that it is seated.
func (f fixture) expect(h hello, want string) participant {
	f.t.Helper()
	at, answer := f.admitPage(h, remote)
	if (answer == nil) != (want == "") || answer != nil && answer.Over != want {
		f.t.Fatalf("%+v gets %+v, want %q", h, answer, want)
	}
	return at
}

func TestALinkSurvivesPreviewsAndAdmitsOneGuest(t *testing.T) {
	f := start(t, hosttest.New(t))
	guest, _ := f.create(f.root())
	for range 100 {
		_, answer := f.admitPage(hello{Words: guest.Words, Key: rand.Text()}, remote)
		if answer.State == nil || *answer.State != (roomState{Technician: "owner", Mesh: f.cfg.Host.Machine.MeshName}) {
			t.Fatalf("a preview gets %+v", answer)
		}
	}
	first := f.expect(guest, "")
	f.expect(hello{Words: guest.Words, Key: rand.Text(), Page: "thief"}, refusedTakenLink)
	f.expect(hello{Key: guest.Key, Page: "a guest who poses as the technician"}, refusedUnknownLink)
	second := f.expect(guest, "")
	f.freeSeat(first)
	if f.statusMessage(first).Over != refusedReplaced || f.statusMessage(second).State == nil {
		t.Error("the reloaded page has not taken the place of the first")
	}
	f.EndSession(first.room.id, true)
	f.expect(guest, string(endedByAdmin))
	if !slices.Equal(f.audit.kinds, []warrenv1.NoteKind{warrenv1.NoteKind_NOTE_KIND_OPENED, warrenv1.NoteKind_NOTE_KIND_ENDED}) {
		t.Errorf("the audit log has %v", f.audit.kinds)
	}
}

func TestGuessingIsThrottled(t *testing.T) {
	if words := slices.Compact(slices.Sorted(strings.FieldsSeq(vocabulary))); len(words) != 256 {
		t.Errorf("there are %d different words", len(words))
	}
	w := hosttest.New(t)
	synctest.Test(t, func(t *testing.T) {
		f := start(t, w)
		present, technician := f.create(f.root())
		f.expect(present, "")
		newcomer, _ := f.create(f.root())
		for range 10 {
			f.expect(hello{Words: "a-b-c-d", Key: rand.Text()}, refusedUnknownLink)
		}
		f.expect(newcomer, refusedThrottled)
		f.expect(present, "")
		f.expect(technician, "")
		time.Sleep(11 * time.Second)
		f.expect(newcomer, "")
	})
}

func TestManyAddressesGetBoundedGuesses(t *testing.T) {
	w := hosttest.New(t)
	synctest.Test(t, func(t *testing.T) {
		f := start(t, w)
		answered := 0
		for i := range 10_000 {
			if _, answer := f.admitPage(hello{Words: "a-b-c-d", Key: rand.Text()}, fmt.Sprintf("[2001:db8:%x::1]:1", i)); answer.Over == refusedUnknownLink {
				answered++
			}
		}
		if answered != 2500 {
			t.Errorf("%d guesses are answered", answered)
		}
	})
}

func TestRoomsEndByThemselves(t *testing.T) {
	w := hosttest.New(t)
	synctest.Test(t, func(t *testing.T) {
		f := start(t, w)
		late, _ := f.create(f.root())
		alone, _ := f.create(f.root())
		guest, technician := f.create(f.root())
		for _, h := range []hello{alone, guest, technician} {
			f.expect(h, "")
		}
		time.Sleep(16 * time.Minute)
		if len(f.Sessions()) != 1 {
			t.Errorf("the sessions are %v", f.Sessions())
		}
		f.expect(late, string(endedExpired))
		f.expect(alone, string(endedAway))
		time.Sleep(8 * time.Hour)
		f.expect(guest, string(endedTooLong))

		for range 3 {
			for range maxRooms {
				f.create(f.root())
			}
			if _, err := f.Create(f.root(), nil); fault.KindOf(err) != fault.Conflict {
				t.Errorf("one room too many: %v", err)
			}
			time.Sleep(16 * time.Minute)
		}
		if list, _ := f.List(f.root(), nil); len(list.GetRooms()) != maxEndedRooms {
			t.Errorf("%d rooms are kept", len(list.GetRooms()))
		}
	})
}

func TestAPhoneHasOnlyItsOwnRoomsWhichEndWithItsPasskey(t *testing.T) {
	f := start(t, hosttest.New(t))
	removed := make(chan struct{})
	phone := caller.WithPasskey(f.root(), caller.Passkey{Name: "phone", SignedOut: removed})
	_, atDesk := f.create(f.root())
	_, onPhone := f.create(phone)
	if list, _ := f.List(phone, nil); len(list.GetRooms()) != 1 || strings.Contains(list.String(), atDesk.Key) {
		t.Errorf("the phone gets %v", list)
	}
	if _, err := f.List(caller.As(t.Context(), hosttest.Technician+1), nil); fault.KindOf(err) != fault.Denied {
		t.Errorf("another user gets %v", err)
	}
	if _, err := f.Create(phone, &browserv1.CreateRoomRequest{WaitMs: time.Hour.Milliseconds()}); fault.KindOf(err) != fault.Invalid {
		t.Errorf("a link that outlasts the sign-in: %v", err)
	}
	at := f.expect(onPhone, "")
	close(removed)
	waittest.Until(t, "the phone's room ends", at.room.hasEnded)
	f.expect(atDesk, "")
}

func TestSocketsPassSignalsAndRefuseTheRest(t *testing.T) {
	f := start(t, hosttest.New(t))
	server := httptest.NewServer(f)
	defer server.Close()
	ctx := waittest.Context(t)
	dial := func(messages ...any) *websocket.Conn {
		conn, _, err := websocket.Dial(ctx, server.URL, nil) //nolint:bodyclose // the library closes it
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.CloseNow() })
		for _, message := range messages {
			_ = wsjson.Write(ctx, conn, message)
		}
		return conn
	}
	// next skips the states.
	next := func(conn *websocket.Conn) string {
		for {
			var message serverMessage
			if wsjson.Read(ctx, conn, &message) != nil {
				return "closed"
			}
			if message.State == nil {
				return message.Over + string(message.Signal)
			}
		}
	}
	guest, technician := f.create(f.root())
	desk := dial(technician)
	_, _, _ = desk.Read(ctx) // it is seated
	escaping := guest
	escaping.Name = "\x1b[2J"
	for i, messages := range [][]any{
		{escaping},
		{hello{Words: guest.Words, Page: "without a key"}},
		{guest, clientMessage{Device: &browserv1.ReportedDevice{Kind: "server"}}},
		{guest, clientMessage{Device: &browserv1.ReportedDevice{Kind: "phone", Model: "two\nlines"}}},
	} {
		if got := next(dial(messages...)); got != refusedMalformed {
			t.Errorf("case %d gets %s", i, got)
		}
	}
	if got := next(dial(guest, map[string]string{"signal": strings.Repeat("x", maxMessage)})); got != "closed" {
		t.Errorf("a large signal gets %s", got)
	}
	dial(guest, clientMessage{Signal: json.RawMessage(`{"not":"SDP"}`)})
	if got := next(desk); got != `{"not":"SDP"}` {
		t.Errorf("the technician gets %.80s", got)
	}
	dial(guest, clientMessage{Stop: true})
	if got := next(desk); got != string(endedByGuest) {
		t.Errorf("the technician gets %s", got)
	}
}
