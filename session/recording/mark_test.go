package recording

import (
	"strings"
	"testing"

	"warren/session"
)

func TestARemarkLeavesTheMarkUnchanged(t *testing.T) {
	plain := Mark{Kind: session.CommandRecording, ID: strings.Repeat("0a", 16), Head: [32]byte{1}, Chunks: 3}
	withInput := plain
	withInput.OmittedInput = 19
	withoutPicture := plain
	withoutPicture.NoPicture = true

	for _, mark := range []Mark{plain, withInput, withoutPicture} {
		note := mark.String() + "; 7 files" + noPictureWords
		if got, ok := ParseMark(note); !ok || got != mark {
			t.Errorf("%q is read as %+v", note, got)
		}
		if before, _, _ := strings.Cut(note, ";"); before != plain.String() {
			t.Errorf("the text before the remark is %q", before)
		}
	}
}
