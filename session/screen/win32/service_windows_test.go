package win32

import (
	"context"
	"fmt"
	"image"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/windows/svc"
	"golang.org/x/sys/windows/svc/mgr"

	"warren/internal/testing/waittest"
	"warren/session/screen"
)

const serviceWord = "service-node"

// typist is a service that types what it sees at one pixel of the user's screen. It writes
// how that went into the file that it is started with.
type typist struct{}

func runService() {
	if svc.Run(serviceWord, typist{}) != nil {
		os.Exit(1)
	}
	os.Exit(0)
}

func (typist) Execute(args []string, _ <-chan svc.ChangeRequest, status chan<- svc.Status) (bool, uint32) {
	status <- svc.Status{State: svc.Running}
	_ = os.WriteFile(args[1], fmt.Append(nil, typeWhatIsSeen()), 0o600)
	return false, 0
}

func typeWhatIsSeen() error {
	ctx := context.Background()
	d, err := New(Config{}).Open(ctx, screen.Want{})
	if err != nil {
		return err
	}
	defer d.Close()
	if _, err := d.Layout(); err != nil {
		return err
	}
	pixel, err := d.Grab(image.Rect(600, 400, 601, 401))
	if err != nil {
		return err
	}
	s, err := d.Seat(ctx, screen.SeatOptions{})
	if err != nil {
		return err
	}
	defer s.Close()
	return s.Take(ctx, text(fmt.Sprintf("%x", pixel[:3])))
}

func TestAServiceReachesTheUsersScreen(t *testing.T) {
	underWine(t, "install a service")
	editor := startEditor(t)
	pixel, err := newBitmap(image.Pt(1, 1))
	if err != nil {
		t.Fatal(err)
	}
	defer pixel.close()
	waittest.Until(t, "the editor's paper", func() bool {
		return pixel.copyScreen(image.Rect(0, 0, 1, 1), image.Pt(600, 400)) && pixel.Pix[0] == 0xff
	})
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	m, err := mgr.Connect()
	if err != nil {
		t.Fatal(err)
	}
	defer m.Disconnect() //nolint:errcheck // the test is over
	service, err := m.CreateService(serviceWord, self, mgr.Config{}, serviceWord)
	if err != nil {
		t.Fatal(err)
	}
	defer service.Close()
	defer service.Delete() //nolint:errcheck // the prefix goes too
	result := filepath.Join(t.TempDir(), "result")
	if err := service.Start(result); err != nil {
		t.Fatal(err)
	}
	var said []byte
	waittest.Until(t, "the service's result", func() bool { said, _ = os.ReadFile(result); return len(said) > 0 })
	if string(said) != "<nil>" {
		t.Fatalf("%s", said)
	}
	editor.says(t, "ffffff")
}

// TestHelperWithAnotherSessionsToken goes the way of a service in session 0. Wine has one
// session, and accepts a token for any.
func TestHelperWithAnotherSessionsToken(t *testing.T) {
	underWine(t, "name a session that is not there")
	helper, err := New(Config{}).startHelper(winSession{id: ownSession() + 1}, func(report) {})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := helper.sendWithTimeout(t.Context(), request{Op: opGreet}); !helper.close() || err != nil {
		t.Errorf("it does not answer and exit in order: %v", err)
	}
}
