package assist

import (
	"crypto/rand"
	"slices"
	"strings"
)

// vocabulary has 256 words that are spelt alike in English and German, so that a link can be read
// out in either language.
const vocabulary = `
admiral album alligator alphabet altar amateur aquarium arena aroma astronaut atlas atom august
avocado baby ball band banjo bank baron basketball berlin bingo bison bonus boss bowling boxer
bronze bungalow burger bus butler butter camping cello champion chili china clown cocktail comic
computer container couch cowboy curry delta design diesel digital dollar domino drama dublin dynamo
echo elegant element espresso experiment export extra farm festival film filter finger fitness
flamingo florida forum fossil frost garage gecko general generator gold golf gorilla grill hamburg
hammer hamster hand hobby hockey horn hotel ideal instrument internet interview jaguar japan jazz
jeans joker judo jumbo junior jupiter karate ketchup kilo kimono kiosk kiwi koala land laptop laser
lava leopard logo london lotus madrid magnet manager mango marathon mars marzipan material matrix
meteor million mineral minister minute mixer modern moment monitor motor motto mozart muffin museum
mustang neon nest neutral normal november olive omega orange orbit oregano original oslo oval panama
panda panorama panther papaya paprika parade paris park partner party pasta pause pedal person peru
pesto phantom piano pilot pizza planet plasma pluto podium poker pony popcorn portugal poster
professor pudding pullover puma puzzle quiz radar radio ravioli reporter ring risotto rodeo rose
rucksack safari sahara salami samba sand sandwich saturn sauna senator september signal slalom sofa
solo sport station steak student studio sultan super sushi symbol system talent tango taxi team
tennis terrier texas ticket tiger toast tofu tornado tourist trainer trick tuba tunnel turbine
uniform vase venus video villa vitamin warm wild wind winter wolf yoga zebra zoo`

// randomWords returns four random words, joined by dashes, which hold 32 bits. The words all
// differ, because a listener who hears the same word twice would write it down once.
func randomWords() string {
	all := strings.Fields(vocabulary)
	var words []string
	for len(words) < 4 {
		var random [1]byte
		_, _ = rand.Read(random[:]) // never fails
		if word := all[random[0]]; !slices.Contains(words, word) {
			words = append(words, word)
		}
	}
	return strings.Join(words, "-")
}
