package textfile

import (
	"bytes"

	"golang.org/x/text/encoding/unicode"
)

// DecodeStored reads a signed script or a stored SNMP profile. Releases up to 069cf475 stored these
// as they were handed in, and took a zero byte in the first character for UTF-16 without a mark. The
// rules cannot change, since a script has to mean what it meant when it was signed. Other bytes are
// returned as they are, even if they are not UTF-8.
func DecodeStored(file []byte) []byte {
	even := file[:len(file)&^1]
	hasMark := bytes.HasPrefix(file, []byte("\xff\xfe")) || bytes.HasPrefix(file, []byte("\xfe\xff"))
	lacksMark := len(file) > 0 && len(file) == len(even) && (file[0] == 0) != (file[1] == 0)

	if hasMark || lacksMark {
		order := unicode.LittleEndian
		if file[0] == 0 {
			order = unicode.BigEndian
		}
		file, _ = unicode.UTF16(order, unicode.UseBOM).NewDecoder().Bytes(even) // a mark overrides the order
	}
	return bytes.TrimLeft(file, "\ufeff")
}
