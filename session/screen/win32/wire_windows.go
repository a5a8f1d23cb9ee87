package win32

import (
	"errors"
	"image"

	"golang.org/x/sys/windows"

	"warren/session/screen"
	"warren/session/screen/copies"
	"warren/session/screen/words"
)

// The node (warren's service) shows a Windows session to a remote technician through a helper
// process in that session. The node sends requests and the helper sends reports, as JSON. Both are
// the same binary under the same account, and no message is stored.

// op is what a helper is asked to do.
type op string

const (
	opGreet          op = "greet"  // only respond, to show that the helper runs
	opLayout         op = "layout" // allocate the shared picture, and start capturing
	opFrameRead      op = "taken"  // the node has read the last frame; no response
	opAskConsent     op = "ask"    // show the consent dialog
	opShowBanner     op = "tell"   // show the banner that says who is watching
	opCancel         op = "cancel" // close the window of the request with this ID; no response
	opInput          op = "input"  // inject Input
	opSuspendInput   op = "rest"   // release the keys and buttons, as the technician's connection is silent
	opReleaseStuck   op = "sweep"  // release all keys, regardless of who pressed them, and optionally Buttons
	opCopy           op = "copy"   // put Copy on the clipboard
	opWatchClipboard op = "watch"  // report what is copied from now on
	opBlock          op = "block"  // show a banner as opShowBanner does, and block the local input under it
	opLock           op = "lock"   // lock the session
)

// request is a command from the node. Op decides which of the other fields are set.
type request struct {
	ID       uint64
	Op       op
	Watching screen.Watching `json:",omitzero"` // opAskConsent, opShowBanner: who wants what access
	Row      int             `json:",omitzero"` // opShowBanner: its place among the stacked banners
	Input    []byte          `json:",omitzero"` // a ScreenInput, with pointer positions in display coordinates
	Buttons  bool            `json:",omitzero"` // opReleaseStuck: release the mouse buttons too
	Copy     copies.Content  `json:",omitzero"` // opCopy: the clipboard content
}

// report is the response to the request with the same ID, or an unsolicited update if ID is 0.
type report struct {
	ID      uint64
	Outcome outcome  `json:",omitzero"`
	Picture *picture `json:",omitzero"`

	Changed bool              `json:",omitzero"` // the monitors have changed
	Damage  []image.Rectangle `json:",omitzero"` // the repainted areas
	Pointer *image.Point      `json:",omitzero"`
	Cursor  *screen.Cursor    `json:",omitzero"`
	Copy    copies.Content    `json:",omitzero"` // the session's new clipboard content
	Note    words.Sentence    `json:",omitzero"` // a message to show to the technician
	Log     string            `json:",omitzero"` // how the screen is captured now
	Blocked bool              `json:",omitzero"` // opBlock has taken effect

	BannerShown *bool `json:",omitzero"` // whether the banner of opShowBanner is on the screen
}

// picture is the response to opLayout.
type picture struct {
	// Section is the helper's handle of the shared memory, valid until the next opLayout.
	Section  windows.Handle
	Size     image.Point
	Monitors []screen.Monitor
}

// outcome is a serialised error. The zero value means success.
type outcome struct {
	Text string
	Said words.Sentence `json:",omitzero"` // the message of a refusal
}

// refusal is a helper's error with a translatable message for the technician.
type refusal struct{ message words.Sentence }

func (r refusal) Error() string { return r.message.String() }

func outcomeOf(err error) outcome {
	if err == nil {
		return outcome{}
	}

	var r refusal
	errors.As(err, &r) // r stays empty for any other error
	return outcome{Text: err.Error(), Said: r.message}
}

func (o outcome) toError() error {
	switch {
	case o.Said.Code != "":
		return refusal{o.Said}
	case o.Text == "":
		return nil
	}

	for _, known := range []error{screen.ErrNoConsent, screen.ErrNoAnswer, screen.ErrStopped} {
		if o.Text == known.Error() {
			return known
		}
	}
	return errors.New(o.Text)
}
