package screen_test

import (
	"image"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	warrenv1 "warren/api/warren/v1"
	"warren/session"
	"warren/session/screen"
	"warren/session/screen/screentest"
	"warren/session/screen/tiles"
	"warren/session/sessiontest"
)

// pacedStream reports a fixed pace.
type pacedStream struct {
	session.Stream
	pace session.Pace
}

func (s pacedStream) Pace() session.Pace { return s.pace }

// lookAtPace opens a session whose page says whether it decodes predicted frames.
func lookAtPace(t *testing.T, backend *screentest.Backend, request session.Request, pace session.Pace, decodes bool) *looking {
	t.Helper()
	technician, device, cut := sessiontest.Pipe()
	l := lookOver(t, kindOf(backend, screen.View), request, technician, pacedStream{device, pace}, cut)

	choice := &warrenv1.ScreenChoice{DecodesPredicted: decodes}
	if err := l.Input(t.Context(), &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Quality{Quality: choice}}); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return l
}

func TestBacklogIsGrabbedInBandsAndAScrollAsAWhole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := image.Rect(0, 0, 128, 1280)
		backend := screentest.New(all.Size())
		pace := session.Pace{Rate: 4e5, RoundTrip: 150 * time.Millisecond}
		l := lookAtPace(t, backend, ask(t, screen.View, &warrenv1.ScreenRequest{}), pace, true)

		random := rand.New(rand.NewPCG(1, 1))
		backend.Paint(all, func(int, int) uint32 { return random.Uint32() })
		l.sees(t, backend, all)
		synctest.Wait()
		if times := backend.GrabbedPixels() / (all.Dx() * all.Dy()); times > 6 {
			t.Errorf("%d frames grabbed the picture %d times", l.frames, times)
		}

		before := l.frames
		backend.Scroll(all, -100)
		l.sees(t, backend, all)
		synctest.Wait()
		if copies := l.all[before].Copies; len(copies) == 0 {
			t.Error("the scroll was not found")
		}
	})
}

func TestTilesArePredictedUnderALowLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := image.Rect(0, 0, 64, 64)
		backend := screentest.New(all.Size())
		l := lookAtPace(t, backend, ask(t, screen.View, &warrenv1.ScreenRequest{}), session.Pace{Rate: 1e8, RoundTrip: time.Millisecond}, true)
		choice := &warrenv1.ScreenChoice{DecodesPredicted: true, MaxKbitS: 1000}
		if err := l.Input(t.Context(), &warrenv1.ScreenInput{Input: &warrenv1.ScreenInput_Quality{Quality: choice}}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()

		backend.Paint(all, func(x, y int) uint32 { return uint32(x*y + 1) })
		l.sees(t, backend, all)
		if !slices.ContainsFunc(l.all, func(f tiles.Frame) bool { return f.Codec == tiles.CodecPredicted }) {
			t.Error("no frame is predicted")
		}
	})
}

func TestTilesArePredictedOnSlowLinksAndOnlyOnRequest(t *testing.T) {
	slow := session.Pace{Rate: 1e6, RoundTrip: 150 * time.Millisecond}
	for _, c := range []struct {
		name    string
		pace    session.Pace
		decodes bool
		want    bool
	}{
		{"slow link", slow, true, true},
		{"codec not offered", slow, false, false},
		{"fast link", session.Pace{Rate: 6e6, RoundTrip: 150 * time.Millisecond}, true, false},
		{"short path", session.Pace{Rate: 1e6, RoundTrip: 2 * time.Millisecond}, true, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				all := image.Rect(0, 0, 300, 200)
				backend := screentest.New(all.Size())
				recorder := &sessiontest.Recorder{}
				request := ask(t, screen.View, &warrenv1.ScreenRequest{})
				request.Recorder = recorder
				l := lookAtPace(t, backend, request, c.pace, c.decodes)

				backend.Paint(all, func(x, y int) uint32 { return uint32(x*x*y + 1) })
				l.sees(t, backend, all)
				synctest.Wait()

				got := slices.ContainsFunc(l.all, func(f tiles.Frame) bool { return f.Codec == tiles.CodecPredicted })
				if got != c.want {
					t.Errorf("frames are predicted: %v, want %v", got, c.want)
				}
				events, _ := recorder.Events()
				if !backend.Equal(replay(t, events), all) {
					t.Error("the recording shows another picture")
				}
			})
		})
	}
}
