package wayland

import (
	"fmt"
	"image"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"warren/internal/testing/needtest"
	"warren/internal/testing/waittest"
	"warren/session"
	"warren/session/screen/keys"
	"warren/session/screen/words"
)

// newKDE prepares a desktop on which KWin can start. layouts are those of its keyboard.
func newKDE(t *testing.T, layouts string) *services {
	t.Helper()
	s := newServices(t, "KDE")
	needtest.Programs(t, "kwin_wayland_wrapper")
	// The copy of KWin lacks its file capability, which a container may not grant.
	s.install("kwin_wayland", "/usr/bin/kwin_wayland")
	s.helper = s.install("warren", "/proc/self/exe") // KWin reads the program of its client
	s.write("config/menus/applications.menu", "<Menu><Name>Applications</Name><DefaultAppDirs/><Include><All/></Include></Menu>")
	s.write("config/kxkbrc", "[Layout]\nUse=true\nLayoutList="+layouts+"\n")
	s.env = append(s.env, "PATH="+s.root+":/usr/bin:/bin")
	return s
}

// runKWin starts KWin as Plasma does, through its wrapper.
func (s *services) runKWin(options ...string) {
	s.withoutXwayland = !slices.Contains(options, "--xwayland")
	s.compositor = s.start(append([]string{"kwin_wayland_wrapper", "--virtual", "--width", "800", "--height", "600", "--no-lockscreen"}, options...)...)
	s.listens("wayland-0")
	s.awaitName("org.kde.KWin")
	s.wanted = s.name()
}

// startKWin starts KWin with a painter. Technicians see the newest painter in place of the monitor.
func startKWin(t *testing.T, layouts string, options ...string) *services {
	t.Helper()
	s := newKDE(t, layouts)
	if strings.Contains(s.run("sh", "-c", "kwin_wayland --version"), "kwin 6") {
		t.Skip("KWin 6 has OpenGL only with a graphics card")
	}
	s.runKWin(options...)
	s.painted = func(title string) {
		waittest.Until(t, "KWin lists the window", func() bool {
			found := s.bus.Object("org.kde.KWin", "/WindowsRunner").Call("org.kde.krunner1.Match", 0, title)
			s.window = regexp.MustCompile(`\{[0-9a-f-]{36}\}`).FindString(fmt.Sprint(found.Body))
			return s.window != ""
		})
	}
	s.startPainter(0, 8)
	return s
}

// install copies a program to where the desktop's user can read it.
func (d *desktop) install(name, from string) string {
	content, err := os.ReadFile(from)
	d.must(err)
	path := filepath.Join(d.root, name)
	d.must(os.WriteFile(path, content, 0o755))
	return path
}

func TestKWinTypesInTheLayoutThatIsInEffect(t *testing.T) {
	s := startKWin(t, "de,ru", "--xwayland")
	w := s.control()
	window := s.startTypist()
	w.write("yzÄ@€")
	w.key("Numpad7", "7", true, uint32(keys.FlagNumLock))
	w.write("ж")
	w.settle()
	w.isTold(words.LayoutOnly)
	s.must(s.bus.Object("org.kde.keyboard", "/Layouts").Call("org.kde.KeyboardLayouts.setLayout", 0, uint32(1)).Err)
	w.write("Жж.")
	waittest.Until(t, "the last key arrives", func() bool { return strings.HasSuffix(window.text(), ".") })
	if got := window.text(); got != "yzÄ@€7Жж." {
		t.Errorf("the window read %q", got)
	}

	w.key("ShiftLeft", "Shift", true, uint32(keys.FlagShift))
	w.settle()
	w.leave()
	waittest.Until(t, "Shift comes up with the end of the session", func() bool {
		said := window.said()
		return strings.LastIndex(said, "(released)") > strings.LastIndex(said, "(pressed)")
	})
}

func TestKWinWithoutXwaylandSaysWhyKeysFail(t *testing.T) {
	s := startKWin(t, "us")
	p := s.startPainter(0, 40)
	w := s.control()
	w.write("a")
	w.isTold(words.NoLayout)
	clicksHitAllCorners(w, p, 0, 1)
	w.until("the pointer's shape", func() bool {
		w.point(image.Pt(300, 300), 0)
		w.point(image.Pt(310, 300), 0)
		return w.cursors > 0
	})
}

func TestKWinThatCannotBeGivenADesktopFileSaysSo(t *testing.T) {
	s := startKWin(t, "us")
	s.run("sh", "-c", "mkdir -p .local/share && rm -rf .local/share/applications && touch .local/share/applications")
	view, _ := kindsOf(s.backend())
	s.connect(view, session.Rights{}).endsWith(words.KDERefuses)
}

func TestKWinWithoutOpenGLIsNotAskedForItsScreen(t *testing.T) {
	s := newKDE(t, "us")
	s.env = append(s.env, "KWIN_COMPOSE=Q")
	s.runKWin()
	view, _ := kindsOf(s.backend())
	s.connect(view, session.Rights{}).endsWith(words.KDENeedsOpenGL)
}
