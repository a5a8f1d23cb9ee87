//go:build linux

package x11

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// The node (warren's agent) injects remote technicians' keys into X displays, and records in one
// file per display which keys and buttons are down. If it is killed they would stay down, so the
// code here runs in a separate process and releases them.

// releaseTimeout limits how long releasing the keys may take once the node is gone.
const releaseTimeout = 5 * time.Second

// releaseCommand is the first argument that makes this binary release the keys and buttons that a
// dead node left pressed.
const releaseCommand = "let-go-of-keys"

// RunHelper is the main function of a process that releases the keys and buttons that a dead node
// left pressed. It returns the exit code. With releaseCommand alone, the process is a helper that
// a Backend has started, and waits for the node to end. With a folder as the second argument, a
// service manager runs it after the node has ended, and it releases everything recorded there. For
// any other arguments it does nothing, and handled is false.
func RunHelper(args []string) (code int, handled bool) {
	validCount := len(args) == 2 || len(args) == 3
	if !validCount || args[1] != releaseCommand {
		return 0, false
	}

	// A signal to all of a node's processes is meant for the node, which then releases the keys.
	signal.Ignore(syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT)

	var err error
	if len(args) == 3 {
		err = releaseFromFolder(args[2])
	} else if err = releaseWhenNodeEnds(os.Stdin, os.NewFile(3, "display"), os.NewFile(4, "holding")); err != nil {
		err = fmt.Errorf("%s is for the node alone: %w", releaseCommand, err)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "warren: %v\n", err)
		return 1, true
	}
	return 0, true
}

// releaseFromFolder releases everything that the files in folder record, and deletes the files.
func releaseFromFolder(folder string) error {
	files, err := filepath.Glob(filepath.Join(folder, "*"))
	if err != nil || len(files) == 0 {
		return err
	}

	endpoints := newProbe().findDisplays().endpoints
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	defer cancel()

	for _, path := range files {
		display := ":" + filepath.Base(path)
		if at := slices.IndexFunc(endpoints, func(p endpoint) bool { return p.name == display }); at >= 0 {
			record := openInputRecord(folder, display)
			if releaseErr := releaseOnDisplay(ctx, endpoints[at], record); releaseErr != nil {
				err = errors.Join(err, fmt.Errorf("let go of keys on display %s: %w", display, releaseErr))
			}
			record.removeFile()
			continue
		}
		err = errors.Join(err, os.Remove(path)) // the display is gone, or the file never named one
	}
	return err
}

func releaseOnDisplay(ctx context.Context, p endpoint, record *inputRecord) error {
	if record.isEmpty() {
		return nil
	}

	l, err := connect(ctx, p, func(*link, event) {})
	if err != nil {
		return err
	}
	defer l.Close()

	k := keyboard{l}
	if err := k.openExtensions(); err != nil {
		return err
	}
	return l.runRequests(func() error { return k.releaseRecorded(record) })
}

// releaseWhenNodeEnds waits for the pipe from the node to close, and then releases the recorded
// input. It returns early if the display ends first.
// The helper inherits all three files: the pipe, a socket to the X server, and the record.
func releaseWhenNodeEnds(node, display, recordFile *os.File) error {
	raw, err := net.FileConn(display)
	if err != nil {
		return fmt.Errorf("the display: %w", err)
	}
	cookie, err := readCookieFromNode(node)
	if err != nil {
		return err
	}

	l, err := newLink(raw, cookie, func(*link, event) {})
	if err != nil {
		return err
	}
	defer l.Close()

	k := keyboard{l}
	if err := k.openExtensions(); err != nil {
		return err
	}

	died := make(chan struct{})
	go func() { // ends with the process
		_, _ = node.Read(make([]byte, 1))
		close(died)
	}()
	select {
	case <-died:
		defer time.AfterFunc(releaseTimeout, func() { raw.Close() }).Stop()
		record := &inputRecord{}
		record.loadFrom(recordFile)
		return l.runRequests(func() error { return k.releaseRecorded(record) })
	case <-l.done:
		return nil
	}
}

// readCookieFromNode reads the length-prefixed cookie. It returns nil if the display needs none.
func readCookieFromNode(node io.Reader) ([]byte, error) {
	size := make([]byte, 1)
	if _, err := io.ReadFull(node, size); err != nil {
		return nil, fmt.Errorf("no greeting: %w", err)
	}
	if size[0] == 0 {
		return nil, nil
	}

	cookie := make([]byte, size[0])
	_, err := io.ReadFull(node, cookie)
	return cookie, err
}

// releaseRecorded releases the recorded keys first, because they keep typing. It then releases the
// buttons, and unmaps the temporarily mapped keycodes.
func (k keyboard) releaseRecorded(record *inputRecord) error {
	const (
		keyBitmapBytes    = 32
		buttonBitmapBytes = 2
		down              = false
	)
	for _, c := range record.listPressed(keysOffset, keyBitmapBytes) {
		k.setKey(c, down)
	}
	for _, b := range record.listPressed(buttonsOffset, buttonBitmapBytes) {
		k.setButton(b, down)
	}

	mappings := record.listMappings()
	if len(mappings) == 0 {
		return k.sync()
	}
	layout, err := k.queryLayout()
	if err != nil {
		return err
	}
	for c, keysyms := range mappings {
		stillOurs := layout.Gives(c, keysyms[0], keysyms[1]) // another client may have remapped it since
		if stillOurs {
			if err := k.mapKeycode(c, 0, 0); err != nil {
				return err
			}
		}
	}
	return k.sync()
}
