package codec

import (
	"bytes"
	"fmt"
	"io"

	"github.com/klauspost/compress/zstd"
)

// maxProgram limits the decompressed size of the embedded codec helper, in bytes.
const maxProgram = 64 << 20

func unpackHelper(packed []byte) ([]byte, error) {
	d, err := zstd.NewReader(bytes.NewReader(packed), zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxProgram))
	if err != nil {
		return nil, fmt.Errorf("unpack the codec helper: %w", err)
	}
	defer d.Close()

	binary, err := io.ReadAll(d)
	if err != nil {
		return nil, fmt.Errorf("unpack the codec helper: %w", err)
	}
	return binary, nil
}
