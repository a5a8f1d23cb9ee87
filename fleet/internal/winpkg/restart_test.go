package winpkg

import (
	"slices"
	"strings"
	"testing"
)

func TestWingetsCallForARestartIsSeenInEachLanguageAndInPieces(t *testing.T) {
	for message, want := range map[string]bool{
		"Restart your PC to finish installation.":                    true,
		"Starten Sie den PC neu, um die Installation abzuschließen.": true,
		"Reinicie el equipo para finalizar la instalación.":          true,
		"Redémarrez votre PC pour terminer l’installation.":          true,
		"Riavvia il PC per completare l'installazione..":             true,
		"Reiniciar seu PC para terminar a instalação.":               true,
		"Перезапустите компьютер, чтобы завершить установку.":        true,
		"PC を再起動してインストールを完了します。":                                     true,
		"PC를 다시 시작하여 설치를 완료합니다.":                                     true,
		"重启电脑以完成安装。":                                                 true,
		"重新啟動您的電腦以完成安裝。":                                             true,

		"Successfully installed. Restart the application to complete the upgrade.": false,
		"Installation failed. Restart your PC then try again.":                     false,
	} {
		progress := strings.Repeat("\r  ██▒▒ 50%", 30)
		for _, size := range []int{1, 7, 4096} {
			var w RestartWatcher
			for piece := range slices.Chunk([]byte(progress+message+"\r\n"+progress), size) {
				if n, err := w.Write(piece); n != len(piece) || err != nil {
					t.Fatal(n, err)
				}
			}
			if w.Seen != want {
				t.Errorf("%q in pieces of %d bytes: seen is %t", message, size, w.Seen)
			}
		}
	}
}
