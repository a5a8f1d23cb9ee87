package words

import (
	"fmt"

	"warren/internal/safetext"
)

// Code identifies a translatable message that a desktop session shows to the technician. The
// trailing comment of a code lists its arguments, separated by commas; tests count them.
type Code string

// Why a session is refused or ends.
const (
	SaidNo       Code = "said-no"
	JustSaidNo   Code = "just-said-no"
	NoAnswer     Code = "no-answer"
	AskedAlready Code = "asked-already"
	Typing       Code = "typing"
	Stopped      Code = "stopped"
	NotAsked     Code = "not-asked"
	NobodyToAsk  Code = "nobody-to-ask"
	NoNotice     Code = "no-notice"
	OnlyView     Code = "only-view"
	DisplayEnded Code = "display-ended"
)

// Why no display is available.
const (
	Wayland        Code = "wayland"
	NoServer       Code = "no-server"
	NoDisplay      Code = "no-display"      // name
	OtherDisplays  Code = "other-displays"  // name, available displays
	DisplayRefused Code = "display-refused" // the server's error
	Depth          Code = "depth"           // bits per pixel
	NoDamage       Code = "no-damage"       // extension
	TooLarge       Code = "too-large"       // width, height
	NoXvfb         Code = "no-xvfb"
	NoWindows      Code = "no-windows"
	VirtualAsNode  Code = "virtual-as-node" // user
	VirtualAsWhom  Code = "virtual-as-whom"
	VirtualNoUser  Code = "virtual-no-user" // user
	VirtualRoot    Code = "virtual-root"
	VirtualFailed  Code = "virtual-failed" // reason
	VirtualOnLinux Code = "virtual-on-linux"
)

// Problems with an adopted host's VNC server.
const (
	VNCUnreachable   Code = "vnc-unreachable" // address
	VNCRefused       Code = "vnc-refused"     // reason
	VNCSecurity      Code = "vnc-security"    // types
	VNCWrongPassword Code = "vnc-wrong-password"
	VNCNoPassword    Code = "vnc-no-password"
	VNCProtocol      Code = "vnc-protocol" // violation
	VNCConsent       Code = "vnc-consent"
	VNCNotice        Code = "vnc-notice"
	VNCTextOnly      Code = "vnc-text-only"
)

// Problems with a Mac's Screen Sharing.
const (
	SharingOff        Code = "sharing-off"
	SharingConsent    Code = "sharing-consent"
	SharingNoPassword Code = "sharing-no-password"
)

// Problems with a Wayland desktop.
const (
	Locked              Code = "screen-locked"
	LoginScreen         Code = "login-screen"
	UnknownCompositor   Code = "unknown-compositor" // name
	NoMonitors          Code = "no-monitors"
	NoPicture           Code = "no-picture"
	Asleep              Code = "screen-asleep"
	MonitorOff          Code = "monitor-off" // name
	NoXwayland          Code = "no-xwayland"
	NoticeNeedsXwayland Code = "notice-needs-xwayland"
	NoVirtualInput      Code = "no-virtual-input"
	NoClipboard         Code = "no-clipboard"
	LayoutOnly          Code = "layout-only"
	NoLayout            Code = "no-layout"
	KDENeedsOpenGL      Code = "kde-needs-opengl"
	KDERefuses          Code = "kde-refuses"
)

// Problems with a Windows device.
const (
	NoSession        Code = "no-session"
	NoCapture        Code = "no-capture" // reason
	NotAService      Code = "not-a-service"
	SASPolicy        Code = "sas-policy"
	NotCopied        Code = "not-copied" // reason
	NoVideoOnWindows Code = "no-video-on-windows"
)

// Limitations and refusals during a session.
const (
	NoInput         Code = "no-input" // extension
	NoResize        Code = "no-resize"
	FixedSize       Code = "fixed-size"
	RefusedSize     Code = "refused-size"
	SeveralMonitors Code = "several-monitors"
	RealMonitor     Code = "real-monitor" // name
	ViewKeepsSize   Code = "view-keeps-size"
	NoMonitor       Code = "no-monitor" // number
	NoCopyIn        Code = "no-copy-in"
	CopyTooLarge    Code = "copy-too-large"   // MiB
	TooManyCopies   Code = "too-many-copies"  // limit per minute
	CopyStaysThere  Code = "copy-stays-there" // MiB
	CopyNotFetched  Code = "copy-not-fetched" // limit per minute
	SlowPictures    Code = "slow-pictures"
	LetGoOfKey      Code = "let-go-of-key"
	LetGoOfButton   Code = "let-go-of-button"
	NoSpecial       Code = "no-special" // name
	BlockEnded      Code = "block-ended"
	NotBlocked      Code = "not-blocked" // reason
	NoBlock         Code = "no-block"
	NoLock          Code = "no-lock"
	Other           Code = "other" // untranslated text from the device
)

// Why the picture is sent without loss or as video.
const (
	Exact       Code = "exact"
	ExactAsked  Code = "exact-asked"
	VideoAsked  Code = "video-asked"
	Allowed     Code = "allowed" // Mbit/s
	Carries     Code = "carries" // Mbit/s
	FallsBehind Code = "falls-behind"
	Took        Code = "took"         // Mbit/s
	FewerPixels Code = "fewer-pixels" // per cent
	NoCodecs    Code = "no-codecs"
	VideoFailed Code = "video-failed" // reason
)

// Sentence is a message with its arguments.
type Sentence struct {
	Code Code
	Args []string
}

// maxArg limits the length of an argument, in bytes.
const maxArg = 200

// Say returns the message with the given arguments, each truncated to maxArg bytes.
func (c Code) Say(args ...string) Sentence {
	for i, a := range args {
		if len(a) > maxArg {
			args[i] = safetext.Cut(a, maxArg)
		}
	}
	return Sentence{c, args}
}

// String returns the message in English.
func (s Sentence) String() string {
	args := make([]any, len(s.Args))
	for i, a := range s.Args {
		args[i] = a
	}
	return fmt.Sprintf(s.Code.englishFormat(), args...)
}
