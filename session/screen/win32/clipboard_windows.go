package win32

import (
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unsafe"

	"golang.org/x/sys/windows"

	"warren/session/screen/copies"
	"warren/session/screen/raster"
	"warren/session/screen/words"
)

const (
	cfDIB         = 8
	cfUnicodeText = 13
	// clipboardPollInterval is how often the clipboard is checked for new content.
	clipboardPollInterval = 100 * time.Millisecond
	// Only one program at a time can have the clipboard open, so opening is tried openTries times,
	// with a pause of up to openPause milliseconds in between.
	openTries = 40
	openPause = 25
)

var errCopyTooLarge = errors.New("the copy is too large")

// clipboard shares a Windows session's clipboard with a remote technician (the viewer). It runs in
// the helper, a process inside that session, which takes requests from the node (warren's service)
// and sends it reports. It has its own thread, since a read waits for the program that has copied.
type clipboard struct {
	node         *reporter
	lastSequence uintptr // the sequence number of the content that was last reported or written
}

func formatID(name string) uintptr {
	return callProc(registerClipboardFormat, uintptr(unsafe.Pointer(toUTF16(name))))
}

// run handles opCopy, which writes the clipboard, and opWatchClipboard, which starts polling it.
func (c *clipboard) run(requests <-chan request) {
	lockToThread()
	var tick <-chan time.Time
	for {
		select {
		case r := <-requests:
			if r.Op == opWatchClipboard {
				tick = time.Tick(clipboardPollInterval)
				c.lastSequence = callProc(getClipboardSequenceNumber)
				c.node.sendResponse(r, nil)
				continue
			}

			err := c.setContent(r.Copy)
			if err != nil {
				err = refusal{words.NotCopied.Say(err.Error())} // an error that the technician is shown
			}
			c.markOwnCopySeen()
			c.node.sendResponse(r, err)
		case <-tick:
			c.reportChange()
		}
	}
}

// markOwnCopySeen counts what setContent has written as seen, so that no poll has the clipboard
// open during the next paste. What a program has copied since then still has to be reported.
func (c *clipboard) markOwnCopySeen() {
	sequence := callProc(getClipboardSequenceNumber)
	if callProc(isClipboardFormatAvailable, formatID(ownerMarkFormat)) != 0 {
		c.lastSequence = sequence
	}
}

// withClipboard calls f while the clipboard is open. The owning window exists only for that time,
// because other programs would otherwise wait for this thread, which handles no messages.
func withClipboard(f func() error) error {
	const messageOnly = ^uintptr(2) // HWND_MESSAGE
	owner, err := tryProc(createWindowEx, 0, uintptr(unsafe.Pointer(toUTF16("STATIC"))), 0, 0, 0, 0, 0, 0, messageOnly, 0, 0, 0)
	if err != nil {
		return err
	}
	defer callProc(destroyWindow, owner)

	for range openTries {
		if callProc(openClipboard, owner) != 0 {
			defer callProc(closeClipboard)
			return f()
		}
		pumpMessages(openPause)
	}
	return errors.New("another program keeps the clipboard open")
}

// setContent replaces the clipboard's content.
func (c *clipboard) setContent(content copies.Content) (err error) {
	formats := map[uintptr][]byte{}
	if content.Mime == copies.PNG {
		formats[formatID("PNG")] = content.Data
		if formats[cfDIB], err = raster.DIB(content.Data); err != nil {
			return err
		}
	} else {
		text := strings.NewReplacer("\r\n", "\r\n", "\n", "\r\n", "\x00", "").Replace(string(content.Data))
		formats[cfUnicodeText], _ = binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune(text+"\x00")))
	}

	// The content may be a technician's password, so keep it out of the user's clipboard history
	// and off their other machines.
	formats[formatID("CanIncludeInClipboardHistory")] = make([]byte, 4)
	formats[formatID("CanUploadToCloudClipboard")] = make([]byte, 4)
	formats[formatID(ownerMarkFormat)] = binary.LittleEndian.AppendUint32(nil, windows.GetCurrentProcessId())

	return withClipboard(func() error {
		_, err := tryProc(emptyClipboard)
		for f, data := range formats {
			if err == nil {
				err = setData(f, data)
			}
		}
		return err
	})
}

// ownerMarkFormat is a format that holds the process ID of the helper that has filled the
// clipboard, so that a viewer is not sent its own copy when Windows adds a format to it.
const ownerMarkFormat = "warren helper"

func setData(format uintptr, data []byte) error {
	const moveable = 2
	h, err := tryProc(globalAlloc, moveable, uintptr(len(data)))
	if err != nil {
		return err
	}

	address, err := tryProc(globalLock, h)
	if err == nil {
		copy(bytesAt(address, len(data)), data)
		callProc(globalUnlock, h)
		_, err = tryProc(setClipboardData, format, h)
	}
	if err != nil {
		callProc(globalFree, h)
	}
	return err
}

// getData returns the open clipboard's data in a format, or nil. limit is in bytes.
func getData(format uintptr, limit int) ([]byte, error) {
	h := callProc(getClipboardData, format)
	if h == 0 {
		return nil, nil
	}
	size := int(callProc(globalSize, h))
	if size > limit {
		return nil, errCopyTooLarge
	}

	address, err := tryProc(globalLock, h)
	if err != nil {
		return nil, err
	}
	defer callProc(globalUnlock, h)
	return slices.Clone(bytesAt(address, size)), nil
}

// reportChange sends the clipboard's content to the node if it has changed.
func (c *clipboard) reportChange() {
	if callProc(getClipboardSequenceNumber) == c.lastSequence {
		return
	}

	var format uintptr
	var raw []byte
	err := withClipboard(func() (err error) {
		format, raw, err = readClipboard()
		c.lastSequence = callProc(getClipboardSequenceNumber) // rendering on demand also raises the number
		return err
	})

	var content copies.Content
	if err == nil && raw != nil {
		content, err = convertToContent(format, raw)
	}

	// The technician is told about content that is too large. Other failures are dropped.
	switch {
	case errors.Is(err, errCopyTooLarge), errors.Is(err, raster.ErrTooLarge), len(content.Data) > maxCopy:
		c.node.sendReport(report{Note: words.CopyStaysThere.Say(strconv.Itoa(maxCopy >> 20))})
	case err == nil && len(content.Data) > 0 && content.Check() == nil:
		c.node.sendReport(report{Copy: content})
	}
}

// readClipboard returns the open clipboard's text, or else its image. It skips this helper's own
// content, and content that a password manager has marked as not for clipboard monitors.
func readClipboard() (found uintptr, raw []byte, err error) {
	mark, _ := getData(formatID(ownerMarkFormat), 64)
	isOwn := len(mark) >= 4 && binary.LittleEndian.Uint32(mark) == windows.GetCurrentProcessId()
	if isOwn || callProc(isClipboardFormatAvailable, formatID("ExcludeClipboardContentFromMonitorProcessing")) != 0 {
		return 0, nil, nil
	}

	for _, f := range []struct {
		format uintptr
		limit  int
	}{{cfUnicodeText, 4 * maxCopy}, {formatID("PNG"), maxCopy}, {cfDIB, 4*raster.MaxCopied + 4096}} {
		if raw, err = getData(f.format, f.limit); raw != nil || err != nil {
			return f.format, raw, err
		}
	}
	return 0, nil, nil
}

func convertToContent(format uintptr, raw []byte) (copies.Content, error) {
	switch format {
	case cfUnicodeText:
		units := make([]uint16, len(raw)/2)
		_, err := binary.Decode(raw, binary.LittleEndian, units)
		text := strings.ReplaceAll(windows.UTF16ToString(units), "\r\n", "\n")
		return copies.Content{Mime: copies.Text, Data: []byte(strings.ToValidUTF8(text, "\ufffd"))}, err
	case cfDIB:
		encoded, err := raster.PNG(raw)
		return copies.Content{Mime: copies.PNG, Data: encoded}, err
	}
	return copies.Content{Mime: copies.PNG, Data: raw}, nil
}
