package winpkg

import (
	"slices"
	"strings"
)

// RestartWatcher is a writer that scans the output of winget's install or upgrade for a request to
// restart. Since version 1.7, winget exits with 0 if an installer needs a restart, and only prints
// the message InstallFlowReturnCodeRebootRequiredToFinish.
type RestartWatcher struct {
	// Seen is true once the message has been written.
	Seen bool
	// tail is the end of the output so far, since the message may be split between two writes.
	tail string
}

// Write looks for a few words of the message in each of winget's eleven languages. It never fails.
func (w *RestartWatcher) Write(p []byte) (int, error) {
	const longestPhrase = 100 // bytes
	phrases := []string{
		"Restart your PC to finish", "PC neu, um die Installation abzuschließen", "Redémarrez votre PC pour terminer", "Reinicie el equipo para finalizar",
		"Riavvia il PC per completare", "Reiniciar seu PC para terminar", "компьютер, чтобы завершить установку", "再起動してインストールを完了",
		"다시 시작하여 설치를 완료", "重启电脑以完成安装", "重新啟動您的電腦以完成安裝",
	}

	text := w.tail + string(p)
	w.Seen = w.Seen || slices.ContainsFunc(phrases, func(phrase string) bool { return strings.Contains(text, phrase) })
	w.tail = text[max(0, len(text)-longestPhrase):]
	return len(p), nil
}
