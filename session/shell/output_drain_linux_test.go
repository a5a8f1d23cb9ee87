package shell

import (
	"io"
	"os"
	"testing"
)

// TestLastWords: whoever wrote them may have ended between the last read and the
// question who is left, whether that read gave nothing or much.
func TestLastWords(t *testing.T) {
	for _, before := range []int{0, drainBytes} {
		output, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		defer output.Close()
		defer w.Close() // open until then, as a daemon keeps it
		a := newOutputDrain(&process{child: &os.Process{Pid: 1 << 30}}, output)
		a.recordRead(before, 0)
		if _, err := io.WriteString(w, "last"); err != nil {
			t.Fatal(err)
		}
		var got []byte
		for buffer := make([]byte, 10); a.shouldContinue(); {
			n, _ := output.Read(buffer)
			a.recordRead(n, 0)
			got = append(got, buffer[:n]...)
		}
		if string(got) != "last" {
			t.Errorf("after %d bytes: got %q", before, got)
		}
	}
}
