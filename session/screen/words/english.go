package words

// englishFormat returns the English format string of a message for the technician. The part after
// "try: " suggests a remedy. An unknown code is returned as it is.
func (c Code) englishFormat() string {
	const (
		logInHint       = "; try: log in there, or a virtual display"
		noDisplayPrefix = "this machine has no display, and "
		lossless        = "every pixel is sent as it is"
		needsMoreSuffix = ", and every pixel of what moves would take more"
	)

	switch c {
	case SaidNo:
		return "the person at the device said no"
	case JustSaidNo:
		return "the person at the device has just said no; try again in two minutes"
	case NoAnswer:
		return "nobody at the device answered"
	case AskedAlready:
		return "the person at the device is being asked already; try again in a moment"
	case Typing:
		return "nobody at the device can be asked while somebody types there; try again in a moment"
	case Stopped:
		return "the person at the device stopped it"
	case NobodyToAsk:
		return "somebody at the device has to agree, and nobody can be asked on this display"
	case NotAsked:
		return "nobody at the device could be asked"
	case NoNotice:
		return `no picture is sent, since the notice for the person at the device cannot be shown or was taken away; try: connect again, or ask an admin for a grant with "notice": "optional"`
	case OnlyView:
		return "only looking is granted here, and the viewer sent input"
	case DisplayEnded:
		return "the display has ended"

	case VNCUnreachable:
		return "no VNC server answers at %s; try: check that the host is on and its VNC server listens there"
	case VNCRefused:
		return "the host's VNC server refused the connection: %s"
	case VNCSecurity:
		return "the host's VNC server offers only unsupported security types (%s); try: enable VNC password authentication there"
	case VNCWrongPassword:
		return "the VNC password was wrong three times"
	case VNCNoPassword:
		return "no VNC password was entered in time"
	case VNCProtocol:
		return "the host does not follow the VNC protocol: %s; try: check the host's VNC port"
	case VNCConsent:
		return "the policy requires consent, and nobody can be asked over VNC; try: a grant on this host without consent"
	case VNCNotice:
		return `no picture is sent, since a Mac or VNC host cannot show the notice; try: ask an admin for a grant on it with "notice": "optional"`
	case SharingOff:
		return "Screen Sharing is off on this Mac; try: have somebody switch it on in System Settings, General, Sharing"
	case SharingConsent:
		return "the session needs consent, and nobody can be asked on a Mac; try: a terminal, or on a company's Mac a grant without consent"
	case SharingNoPassword:
		return "Screen Sharing on this Mac has no VNC password; try: have somebody set one in its options, under VNC viewers may control screen with password"
	case VNCTextOnly:
		return "only text can be copied over VNC"

	case Wayland:
		return "this X display belongs to a Wayland desktop, and shows nothing of it; try: the Wayland display, or run the node as root"
	case NoServer:
		return "no X server or Wayland desktop runs on this machine" + logInHint
	case NoDisplay:
		return "there is no display %s on this machine, nor any other" + logInHint
	case OtherDisplays:
		return "there is no display %s on this machine; try: %s"
	case DisplayRefused:
		return "%s; try: run the node as root, or as the user whose display it is"
	case Depth:
		return "the display has %s bits a pixel in an order that is not supported; try: 24 bits a pixel"
	case NoDamage:
		return "the X server has no %s extension, so nobody tells what is painted"
	case TooLarge:
		return "the display has %s by %s pixels, more than is supported"
	case NoXvfb:
		return noDisplayPrefix + "Xvfb for a virtual one is not installed; try: apt install xvfb openbox, or dnf install xorg-x11-server-Xvfb openbox, there"
	case NoWindows:
		return noDisplayPrefix + "a window manager for a virtual one is not installed; try: apt install openbox, or dnf install openbox, there"
	case VirtualAsNode:
		return noDisplayPrefix + "a virtual one would run as %[1]s, like the node itself, which it was not told to do; try: warren up --desktop-user %[1]s, there"
	case VirtualAsWhom:
		return noDisplayPrefix + "its node runs as root and was not told as whom a virtual one may run; try: warren up --desktop-user NAME, there"
	case VirtualNoUser:
		return "the user %s, as whom virtual displays run, is not on this machine; try: warren up --desktop-user NAME, there"
	case VirtualRoot:
		return "virtual displays do not run as root; try: warren up --desktop-user NAME with another user, there"
	case VirtualFailed:
		return "the virtual display did not start: %s"
	case VirtualOnLinux:
		return "virtual displays are made on Linux only"

	case Locked:
		return "the screen is locked or blanked, and GNOME lets nobody see it then; try: have somebody unlock it there"
	case LoginScreen:
		return "the device shows its login screen, which cannot be seen on Wayland; try: have somebody log in there"
	case UnknownCompositor:
		return "the Wayland compositor %s cannot be shown; try: log in there with GNOME, KDE, a desktop on wlroots, or an X11 session"
	case NoMonitors:
		return "the desktop has no monitor; try: connect one, or add a headless output to the compositor"
	case Asleep:
		return "the screen is asleep; try: a session with control, which wakes it"
	case NoPicture:
		return "the desktop sends no picture; try: wake its monitors, and on GNOME or KDE check that PipeWire and WirePlumber run"
	case MonitorOff:
		return "monitor %s sends no picture, and may be switched off"
	case NoXwayland:
		return "the person at the device can be neither asked nor told, since the desktop has no Xwayland; try: install and enable it there"
	case NoticeNeedsXwayland:
		return `no picture is sent, since the notice for the person at the device needs Xwayland; try: install and enable it there, or ask an admin for a grant with "notice": "optional"`
	case NoVirtualInput:
		return "keyboard and pointer cannot be used: the compositor offers no virtual ones"
	case NoClipboard:
		return "nothing can be copied: the compositor offers no access to its clipboard"
	case LayoutOnly:
		return "this desktop types only the characters of the device's keyboard layout; try: paste the others"
	case NoLayout:
		return "keys cannot be typed, since KDE's keyboard layout is read from Xwayland; try: install and enable it there"
	case KDENeedsOpenGL:
		return "KDE draws without OpenGL, and cannot share its screen then; try: enable 3D graphics on the device, or log in there with an X11 session"
	case KDERefuses:
		return "KDE does not let warren see the screen; try: check that the desktop's user can read warren's program and write to ~/.local/share/applications"

	case NoSession:
		return "no Windows session that the node can reach is on a screen; try: log in there, or install the node as a service"
	case NoCapture:
		return "the screen cannot be captured: %s; try again in a moment"
	case NotAService:
		return "the log-in screen, UAC prompts, elevated programs and Ctrl-Alt-Del are out of reach, since the node does not run as a service; try: warren install, there"
	case SASPolicy:
		return `Windows does not let services press Ctrl-Alt-Del; try: set the group policy "Disable or enable software Secure Attention Sequence" to "Services", there`
	case NotCopied:
		return "the device's clipboard did not take the copy: %s"
	case NoVideoOnWindows:
		return lossless + ": there is no video from Windows"

	case NoInput:
		return "keyboard and pointer cannot be used: the X server has no %s extension"
	case NoResize:
		return "the display cannot be fitted to the viewer: its server has no RandR"
	case FixedSize:
		return "the display's server cannot change its size"
	case RefusedSize:
		return "the display's server refuses the size"
	case SeveralMonitors:
		return "the display has several monitors, and their sizes stay"
	case RealMonitor:
		return "the display is shown on a monitor (%s), whose size stays"
	case ViewKeepsSize:
		return "the display keeps its size: only looking is granted here"
	case NoMonitor:
		return "there is no monitor %s; all are shown"
	case NoCopyIn:
		return "the policy lets nothing be copied to this device"
	case CopyTooLarge:
		return "what was copied here is larger than %s MiB and was not taken to the device"
	case TooManyCopies:
		return "more than %s copies in a minute; try again in a moment"
	case CopyNotFetched:
		return "the copy was not fetched from the device, because the limit is %s a minute; try again in a moment"
	case CopyStaysThere:
		return "what was copied on the device is larger than %s MiB and stays there"
	case LetGoOfKey:
		return "the connection was interrupted, so the device let go of the key that you held; press it again"
	case LetGoOfButton:
		return "the connection was interrupted, so the device let go of the mouse button that you held; press it again, and take a drag anew"
	case NoLock:
		return "this screen cannot be locked from here; try: lock it with the desktop's own menu"
	case NoBlock:
		return "the keyboard and mouse can be blocked only on X11 and Windows, under a grant with \"block\""
	case NotBlocked:
		return "the keyboard and mouse are not blocked: %s; try again in a moment"
	case BlockEnded:
		return "the person at the device has ended the block; try again in two minutes"
	case NoSpecial:
		return "%q is no combination of keys"
	case SlowPictures:
		return "pictures are taken slowly: the X server cannot reach this node's memory"
	case Other:
		return "%s"

	case Exact:
		return lossless
	case ExactAsked:
		return lossless + ", as was asked for"
	case VideoAsked:
		return "video was asked for"
	case Allowed:
		return "%s Mbit/s are allowed" + needsMoreSuffix
	case Carries:
		return "the link carries %s Mbit/s" + needsMoreSuffix
	case FallsBehind:
		return "the link does not carry every pixel of what moves"
	case Took:
		return "every pixel of what moves took %s Mbit/s in the last second"
	case FewerPixels:
		return "it has %s%% of its width and height, as more would take the device too long"
	case NoCodecs:
		return lossless + ": this build of warren carries no video codecs"
	case VideoFailed:
		return lossless + ": %s"
	}
	return string(c)
}
