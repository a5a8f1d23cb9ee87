package receivers

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Hide replaces the secrets of a valid file by placeholders, and gives the texts to seal by their
// names. A name follows from the secret and key, so applying a file again changes no placeholder,
// and nobody without key can test a guess against it.
//
// Old secrets end up in comments, so it cuts off each that may hold one, and counts those.
func (f *File) Hide(key []byte) (secrets map[string][]byte, cut int) {
	f.expand()
	secrets = map[string][]byte{}
	var words []string
	for _, s := range f.slots() {
		secret := s.node.Value
		if placeholder.MatchString(secret) || !strings.Contains(s.shown(secret, Hidden), Hidden) {
			continue
		}
		text, _ := json.Marshal(sealed{s.destination(), secret}) // strings always encode
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte("warren/receiver-secret/v1\x00"))
		mac.Write(text)
		name := hex.EncodeToString(mac.Sum(nil)[:6])
		secrets[name] = text
		s.node.Value = s.shown(secret, "<hidden:"+name+">")
		s.node.Tag = "!!str"
		s.node.Style = 0
		if s.node.LineComment != "" && s.node.LineComment != "# "+Hidden {
			s.node.LineComment = "# " + Hidden
			cut++
		}
		words = append(words, secret)
		words = append(words, slices.DeleteFunc(secretWord.FindAllString(secret, -1), func(w string) bool { return strings.Contains(s.node.Value, w) })...)
	}
	return secrets, cut + cutComments(f.document, words)
}

var (
	secretWord = regexp.MustCompile(`[\pL\pN]{6,}`)
	// beforeSecret is what secrets follow in a comment.
	beforeSecret = regexp.MustCompile(`(?i)(pass(word|wort|phrase)|kennwort|secret|token|\b(pass|pwd?|key)\b)\w*|://`)
)

// cutComments ends each line of a comment before the first of some secrets, or after a word
// such as "password".
func cutComments(n *yaml.Node, secrets []string) (cut int) {
	for _, comment := range []*string{&n.HeadComment, &n.LineComment, &n.FootComment} {
		lines := strings.Split(*comment, "\n")
		for i, line := range lines {
			end := len(line)
			if at := beforeSecret.FindStringIndex(line); at != nil && strings.Trim(line[at[1]:], " .:") != "" {
				end = at[1]
			}
			for _, secret := range secrets {
				if at := strings.Index(line, secret); at >= 0 {
					end = min(end, max(at, 1))
				}
			}
			if rest := strings.TrimSpace(line[end:]); rest != "" && rest != Hidden {
				lines[i] = strings.TrimSpace(line[:end]) + " " + Hidden
				cut++
			}
		}
		*comment = strings.Join(lines, "\n")
	}
	for _, child := range n.Content {
		cut += cutComments(child, secrets)
	}
	return cut
}
