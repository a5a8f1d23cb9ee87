package main

import (
	"errors"
	"io"
	"io/fs"
	"os"

	"warren/internal/textfile"
	"warren/node/fault"
)

// readInput reads a file, or standard input for "-". Of a file with more than limit bytes it returns
// one byte too many, so that the caller can refuse it.
func (a *app) readInput(file string, limit int64) ([]byte, error) {
	in := a.in
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return nil, unread(file, err)
		}
		defer f.Close()
		in = f
	}

	content, err := io.ReadAll(io.LimitReader(in, limit+1))
	if err != nil {
		return nil, unread(file, err)
	}
	return content, nil
}

// readSettings returns the text of a file, or of standard input for "-", in UTF-8.
func (a *app) readSettings(file string) ([]byte, error) {
	const maxFile = 4 * (maxSettings + 1) // a character, or the byte order mark, may take four bytes
	content, err := a.readInput(file, maxFile)
	if err != nil {
		return nil, err
	}
	if len(content) > maxFile || len(textfile.DecodeLenient(content)) > maxSettings {
		return nil, fault.New(fault.Invalid, "%s is larger than %d KiB", file, maxSettings>>10).Try("a shorter file")
	}
	return decodeFile(file, content)
}

// decodeFile returns the content of a file in UTF-8, or an error that says how to save it.
func decodeFile(file string, content []byte) ([]byte, error) {
	text, err := textfile.Decode(content)
	if err != nil {
		return nil, fault.New(fault.Invalid, "%s: %w", file, err).Try("again after that")
	}
	return text, nil
}

// unread says why a file that a person named cannot be had.
func unread(file string, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return fault.New(fault.NotFound, "there is no file %s", file).Try("its full path")
	}
	var path *fs.PathError
	if errors.As(err, &path) { // its text has the name again
		err = path.Err
	}
	return fault.New(fault.Invalid, "cannot read %s: %w", file, err).Try("another file")
}
