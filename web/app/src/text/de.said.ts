import type { Said, Why } from "./en.said";

const x11 = "Melden Sie sich dort mit einer X11-Sitzung an, oder starten Sie dort warren up --desktop-user NAME für einen virtuellen Bildschirm.";
const later = "Versuchen Sie es gleich noch einmal.";
const asUser = "Starten Sie warren dort neu: warren up --desktop-user NAME.";
const policy = "Ein Admin kann das in der Richtlinie ändern.";

export const why: Why = {
	"not-up": () => "es war noch nie online",
	"no-address": () => "seine Adresse ist noch nicht bekannt",
	"no-tunnel": () => "die Verbindung wird noch aufgebaut",
	"no-pong": (n) => `keine Antwort von ${addresses(n)}`,
	"no-pong-nor-member": (n) => `keine Antwort von ${addresses(n)}, und kein Relay ist verfügbar`,
	"no-pong-nor-there": (n, member) => `keine Antwort von ${addresses(n)}, auch nicht über sein letztes Relay ${member}`,
	"no-pong-nor-home": (n) => `keine Antwort von ${addresses(n)}, und es ist mit keinem Relay verbunden`,
};

function addresses(n: string | undefined): string {
	return n === "1" ? "seiner einzigen bekannten Adresse" : `seinen ${n} bekannten Adressen`;
}

const comma = (n: string | undefined): string => (n ?? "").replace(".", ",");

const because = (code: string, args: string[]): string =>
	Object.hasOwn(why, code) ? why[code as keyof Why](...args) : "es gibt keine Verbindung";

export const said: Said = {
	"said-no": ["Die Person am Gerät hat abgelehnt.", "Sprechen Sie zuerst mit ihr. In zwei Minuten können Sie erneut fragen."],
	"just-said-no": ["Die Anfrage wurde gerade abgelehnt oder zu oft zurückgezogen.", "Sprechen Sie mit der Person am Gerät. In zwei Minuten können Sie erneut fragen."],
	"no-answer": ["Am Gerät hat niemand geantwortet.", "Jemand muss dort sein und zustimmen. Sie können sofort erneut fragen."],
	"asked-already": ["Die Person am Gerät wird bereits gefragt.", "Warten Sie auf ihre Antwort, und öffnen Sie den Bildschirm dann erneut."],
	typing: ["Solange jemand am Gerät tippt, kann niemand gefragt werden.", later],
	stopped: ["Die Person am Gerät hat die Sitzung beendet.", "Sprechen Sie zuerst mit ihr. In zwei Minuten können Sie erneut fragen."],
	"nobody-to-ask": ["Jemand am Gerät muss zustimmen, aber dort kann niemand gefragt werden.", "Versuchen Sie es erneut, wenn jemand am Bildschirm angemeldet ist."],
	"not-asked": ["Jemand am Gerät muss zustimmen, aber die Frage konnte dort nicht angezeigt werden.", "Versuchen Sie es erneut. Der Grund steht im Log des Geräts."],
	"only-view": ["Sie dürfen hier nur zusehen.", "Ein Admin kann in der Richtlinie auch die Steuerung erlauben."],
	"display-ended": ["Dieser Bildschirm wurde beendet.", "Wählen Sie einen anderen, oder warten Sie, bis er wieder da ist."],

	"vnc-unreachable": (address) => [`Unter ${address} antwortet kein VNC-Server.`, "Prüfen Sie, ob der Host eingeschaltet ist und sein VNC-Server diesen Port verwendet."],
	"vnc-refused": (reason) => [`Der VNC-Server des Hosts hat die Verbindung abgelehnt: ${reason}.`, "Versuchen Sie es später erneut oder prüfen Sie die Einstellungen des Servers."],
	"vnc-security": (types) => [`Der VNC-Server des Hosts bietet nur nicht unterstützte Anmeldeverfahren an (${types}).`, "Schalten Sie dort die Anmeldung mit VNC-Passwort ein."],
	"vnc-wrong-password": ["Das VNC-Passwort war dreimal falsch.", "Prüfen Sie das Passwort und öffnen Sie den Desktop erneut."],
	"vnc-no-password": ["Das VNC-Passwort wurde nicht rechtzeitig eingegeben.", "Öffnen Sie den Desktop erneut."],
	"vnc-protocol": (what) => [`Der Host hält sich nicht an das VNC-Protokoll: ${what}.`, "Prüfen Sie den VNC-Port des Hosts."],
	"vnc-consent": ["Die Richtlinie verlangt eine Zustimmung, aber über VNC kann niemand gefragt werden.", "Ein Admin kann den Zugriff auf diesen Host ohne Zustimmung erlauben."],
	"vnc-text-only": ["Über VNC lässt sich nur Text kopieren."],

	wayland: ["Das Gerät verwendet Wayland, das noch nicht unterstützt wird.", "Jemand muss sich dort mit einer X11-Sitzung anmelden: auf dem Anmeldebildschirm „Xorg“ wählen."],
	"no-server": ["Am Gerät ist niemand mit grafischer Oberfläche angemeldet.", x11],
	"no-display": (name) => [`Das Gerät hat keinen Bildschirm ${name} und auch keinen anderen.`, x11],
	"other-displays": (name, others) => [`Das Gerät hat keinen Bildschirm ${name}.`, `Wählen Sie einen von diesen: ${others}.`],
	"display-refused": (words) => [`Der Bildschirm hat die Verbindung abgelehnt: ${words}.`, "Starten Sie warren dort als root oder als der Benutzer, dem der Bildschirm gehört."],
	depth: (bits) => [`Der Bildschirm verwendet ein Farbformat mit ${bits} Bit pro Pixel, das nicht unterstützt wird.`, "Stellen Sie ihn dort auf 24 Bit pro Pixel."],
	"no-damage": (name) => [`Dem X-Server des Geräts fehlt die Erweiterung ${name}, die Änderungen am Bild meldet.`, "Aktivieren Sie die Erweiterung dort."],
	"too-large": (width, height) => [`Der Bildschirm ist zu groß: ${width} × ${height} Pixel.`, "Wählen Sie dort eine niedrigere Auflösung."],
	"no-system": ["Für das System dieses Geräts gibt es noch keine Bildschirmübertragung.", "Verwenden Sie stattdessen ein Terminal."],
	"no-xvfb": ["Das Gerät hat keinen Bildschirm, und Xvfb für einen virtuellen ist nicht installiert.", "Installieren Sie es dort: apt install xvfb openbox, oder dnf install xorg-x11-server-Xvfb openbox."],
	"no-windows": ["Das Gerät hat keinen Bildschirm, und ein Fenstermanager für einen virtuellen ist nicht installiert.", "Installieren Sie dort einen: apt install openbox, oder dnf install openbox."],
	"virtual-as-node": (user) => [
		`Das Gerät hat keinen Bildschirm. Ein virtueller würde als ${user} laufen, wie warren selbst, und das muss erst erlaubt werden.`,
		`Starten Sie warren dort neu: warren up --desktop-user ${user}.`,
	],
	"virtual-as-whom": ["Das Gerät hat keinen Bildschirm, und für virtuelle ist kein Benutzer festgelegt.", asUser],
	"virtual-no-user": (user) => [`Den Benutzer für virtuelle Bildschirme, ${user}, gibt es auf dem Gerät nicht.`, asUser],
	"virtual-root": ["Virtuelle Bildschirme können nicht als root laufen.", "Starten Sie warren dort mit einem anderen Benutzer neu: warren up --desktop-user NAME."],
	"virtual-failed": (words) => [`Der virtuelle Bildschirm ist nicht gestartet: ${words}.`, "Versuchen Sie es erneut. Mehr steht im Log des Geräts."],
	"virtual-on-linux": ["Virtuelle Bildschirme gibt es nur unter Linux.", "Jemand muss am Gerät angemeldet sein."],

	"no-input": (name) => [`Tastatur und Maus funktionieren nicht, weil dem X-Server die Erweiterung ${name} fehlt.`],
	"no-resize": ["Der Bildschirm lässt sich nicht an Ihr Fenster anpassen, weil seinem Server RandR fehlt."],
	"fixed-size": ["Die Größe dieses Bildschirms lässt sich nicht ändern."],
	"refused-size": ["Der Bildschirm unterstützt diese Größe nicht."],
	"several-monitors": ["Der Bildschirm besteht aus mehreren Monitoren, daher lässt sich seine Größe nicht ändern."],
	"real-monitor": (name) => [`Der Bildschirm wird auf einem Monitor angezeigt (${name}), daher lässt sich seine Größe nicht ändern.`],
	"view-keeps-size": ["Sie dürfen hier nur zusehen und daher die Größe nicht ändern."],
	"no-monitor": (n) => [`Einen Monitor ${n} gibt es nicht, daher sehen Sie alle.`],
	"no-copy-in": ["Die Richtlinie erlaubt Ihnen nicht, etwas auf dieses Gerät zu kopieren."],
	"copy-too-large": (mib) => [`Was Sie kopiert haben, ist größer als ${mib} MiB und wurde nicht an das Gerät gesendet.`],
	"too-many-copies": (n) => [`Sie können höchstens ${n}-mal pro Minute kopieren.`, later],
	"copy-stays-there": (mib) => [`Was auf dem Gerät kopiert wurde, ist größer als ${mib} MiB und lässt sich nicht hierher kopieren.`],
	"slow-pictures": ["Das Bild wird langsam aktualisiert, weil der X-Server keinen Speicher mit warren teilen kann."],
	"let-go-of-key": ["Die Verbindung war unterbrochen. Das Gerät hat die Taste losgelassen, die Sie gedrückt hielten.", "Drücken Sie sie erneut."],
	"let-go-of-button": ["Die Verbindung war unterbrochen. Das Gerät hat die Maustaste losgelassen, die Sie gedrückt hielten.", "Drücken Sie sie erneut, und wiederholen Sie das Ziehen."],
	"no-special": (name) => [`„${name}“ ist keine Tastenkombination.`],
	other: (words) => [words ?? ""],

	exact: ["Das Bild ist verlustfrei."],
	"exact-asked": ["Das Bild ist verlustfrei, wie von Ihnen gewählt."],
	"video-asked": ["Sie haben Video gewählt."],
	allowed: (mbit) => [`Die Grenze liegt bei ${comma(mbit)} Mbit/s. Das reicht nicht, um Bewegtes verlustfrei zu senden.`],
	carries: (mbit) => [`Die Verbindung schafft ${comma(mbit)} Mbit/s. Das reicht nicht, um Bewegtes verlustfrei zu senden.`],
	"falls-behind": ["Die Verbindung ist zu langsam, um Bewegtes verlustfrei zu senden."],
	took: (mbit) => [`Verlustfrei bräuchte Bewegtes ${comma(mbit)} Mbit/s.`],
	"fewer-pixels": (percent) => [`Das Video ist auf ${percent} % seiner Breite und Höhe verkleinert, weil das Gerät für mehr zu langsam ist.`],
	"no-codecs": ["Das Bild ist immer verlustfrei, weil die warren-Version des Geräts keine Video-Codecs enthält."],
	"video-failed": (words) => [`Das Bild ist verlustfrei, weil Video auf dem Gerät fehlgeschlagen ist: ${words}.`],

	"no-mesh": ["Dieses Gerät ist noch in keinem Mesh.", "Erstellen Sie hier eines, oder treten Sie mit einem Einladungslink einem bei."],
	waiting: (words) => [`Dieses Gerät wartet auf Genehmigung. Seine sechs Wörter sind: ${words}.`, "Ein Admin muss sie vergleichen und den Beitritt genehmigen."],
	starting: ["Der warren-Dienst startet gerade.", later],
	"no-device": (word) => [`In diesem Mesh gibt es kein Gerät „${word}“.`],
	"many-devices": (word, n) => [`„${word}“ passt auf ${n} Geräte.`, "Geben Sie mehr von der ID ein."],
	"device-revoked": (name) => [`${name} wurde gesperrt.`, "Um zurückzukommen, braucht das Gerät eine neue Einladung."],
	"device-offline": (name, code, ...args) => [`${name} ist offline: ${because(code ?? "", args)}.`],
	"port-closed": (m, a) => [`Auf ${m} lauscht nichts unter ${a}.`, "Prüfen Sie den Port und ob der Dienst läuft."],
	"port-not-granted": (m, a) => [`Sie dürfen ${a} auf ${m} nicht weiterleiten.`, "Ein Admin kann das in der Richtlinie erlauben."],
	"device-silent": (name) => [`${name} antwortet nicht.`],
	"not-met": (name) => [`Laut Richtlinie darf sich dieses Gerät nicht mit ${name} verbinden.`, policy],
	"not-met-any-more": (name) => [`Laut Richtlinie darf sich dieses Gerät nicht mehr mit ${name} verbinden.`, policy],
	"private-device": (name) => [`${name} ist ein privates Gerät, daher gibt es dort keine Terminals.`, "Öffnen Sie stattdessen den Bildschirm. Die Person am Gerät wird zuerst gefragt."],
	"no-technician": ["An diesem Gerät arbeitet kein Techniker.", "Verwenden Sie das Gerät, von dem aus Sie als Techniker beigetreten sind."],
	"unknown-technician": ["Das Mesh kennt den Techniker dieses Geräts noch nicht.", later],
	"other-users-key": ["Der Techniker-Schlüssel auf diesem Gerät gehört einem anderen Benutzer.", "Verwenden Sie dessen Konto oder root."],
	"technician-revoked": (name) => [`Der Techniker ${name} wurde gesperrt.`, "Ein Admin kann Sie neu einladen."],
	"not-admin": ["Das können nur Admins.", "Wer Admin ist, sehen Sie auf der Seite „Mesh“."],

	"no-grant": ["Die Richtlinie gibt Ihnen keinen Zugriff auf dieses Gerät.", policy],
	"no-grant-verb": (verb) => [`Die Richtlinie erlaubt Ihnen „${verb}“ auf diesem Gerät nicht.`, policy],
	"no-grant-user": (verb, user) => [`Die Richtlinie erlaubt Ihnen „${verb}“ als Benutzer ${user} auf diesem Gerät nicht.`, "Wählen Sie einen anderen Benutzer, oder fragen Sie einen Admin."],
	"not-offered": (verb) => [`Dieses Gerät unterstützt „${verb}“ nicht.`, "Vielleicht läuft dort eine ältere Version von warren."],
	"no-user": (user) => [`Den Benutzer ${user} gibt es auf diesem Gerät nicht.`, "Wählen Sie einen anderen Benutzer."],
	"no-login": (user) => [`Der Benutzer ${user} darf sich auf diesem Gerät nicht anmelden.`, "Wählen Sie einen anderen Benutzer."],
	"own-user-only": (own, user) => [`Auf diesem Gerät können Sie nur als ${own} arbeiten, nicht als ${user}, weil warren dort nicht als root läuft.`, `Wählen Sie den Benutzer ${own}.`],
	"not-supported": (verb) => [`Das System dieses Geräts unterstützt „${verb}“ nicht.`],
	"offer-refused": ["Das Gerät hat die Anfrage abgelehnt.", "Der Grund steht in seinem Log."],
	"answer-refused": ["Die Antwort war nicht von diesem Gerät signiert und wurde ignoriert.", "Überprüfen Sie das Gerät selbst."],
	"device-busy": ["Das Gerät nimmt im Moment keine weiteren Sitzungen an.", later],
	"no-connection": ["Die Verbindung zum Gerät ist fehlgeschlagen.", later],
	"connection-lost": ["Die Verbindung wurde unterbrochen.", later],
	"session-revoked": ["Sie haben keinen Zugriff mehr, daher wurde die Sitzung beendet.", "Ein Admin kann ihn in der Richtlinie wieder geben. Gesperrte Geräte und Personen brauchen eine neue Einladung."],
	"session-stopped": ["Der warren-Dienst auf dem Gerät wurde angehalten.", "Versuchen Sie es erneut, wenn er wieder läuft."],
	"session-failed": ["Die Sitzung ist auf dem Gerät fehlgeschlagen.", "Versuchen Sie es erneut. Der Grund steht im Log des Geräts."],
	"ended-there": ["Jemand hat die Sitzung am Gerät beendet.", "Sprechen Sie miteinander, bevor Sie sie erneut öffnen."],
	"ended-here": ["Jemand hat die Sitzung auf diesem Gerät beendet.", "Öffnen Sie sie erneut, wenn Sie sie brauchen."],
	"terminal-gone": ["Dieses Terminal gibt es auf dem Gerät nicht mehr.", "Es wurde beendet oder ist abgelaufen, oder das Gerät wurde neu gestartet. Sie können ein neues öffnen."],
	"terminal-taken": ["Dieses Terminal wurde anderswo fortgesetzt.", "Wenn Sie es hier fortsetzen, wird es dort getrennt."],
	"console-over": ["Ihre Anmeldung ist abgelaufen, daher wurde die Sitzung beendet.", "Führen Sie auf diesem Gerät warren console aus, und öffnen Sie sie dann erneut."],
	"not-let-in": ["Sie sind nicht angemeldet.", "Führen Sie auf diesem Gerät warren console aus."],
	"too-many-open": (n) => [`Auf diesem Gerät sind ${n} Sitzungen dieser Art offen, mehr sind nicht möglich.`, "Schließen Sie zuerst eine."],
	"too-many-requests": ["Zu viele Anfragen auf einmal.", later],

	"file-missing": (name) => [`„${name}“ gibt es auf dem Gerät nicht.`, "Prüfen Sie den Pfad oder laden Sie den Ordner neu."],
	"file-denied": (name) => [`Keine Berechtigung für „${name}“.`, "Wählen Sie einen Benutzer, der darauf zugreifen darf."],
	"file-exists": (name) => [`„${name}“ ist bereits vorhanden.`, "Wählen Sie einen anderen Namen."],
	"file-changed": (name) => [`„${name}“ wurde seit dem Öffnen auf dem Gerät geändert.`, "Laden Sie die Datei erneut, um den aktuellen Stand zu erhalten."],
	"file-failed": (name, cause) => [`Das Gerät meldet einen Fehler für „${name}“: ${cause}.`],
	"file-too-large": (name, mib) => [`„${name}“ ist größer als ${mib} MiB und lässt sich hier nicht bearbeiten.`, "Laden Sie die Datei stattdessen herunter."],
	"not-a-file": (name) => [`„${name}“ ist auf dem Gerät ein Ordner oder eine Spezialdatei.`, "Nur gewöhnliche Dateien lassen sich öffnen oder ersetzen."],
	"too-many-files": (name, limit) => [`„${name}“ hat mehr als ${limit} Einträge.`, "Verwenden Sie dafür warren cp oder ein Terminal."],
	"disk-full": (name) => [`Auf dem Gerät ist kein Platz mehr für „${name}“.`, "Geben Sie dort Speicherplatz frei oder wählen Sie einen Ordner auf einem anderen Laufwerk."],
	"download-stopped": ["Der Browser hat den Download abgebrochen oder blockiert.", "Prüfen Sie seine Download-Liste und versuchen Sie es erneut."],

	"bad-name": (name) => [name ? `Der Name „${name}“ ist nicht gültig.` : "Der Name fehlt.", "Verwenden Sie höchstens 63 Kleinbuchstaben, Ziffern und Bindestriche, am Anfang und Ende keinen Bindestrich."],
	"bad-tag": (tag) => [`Das Tag „${tag}“ ist nicht gültig.`, "Verwenden Sie höchstens 63 Kleinbuchstaben, Ziffern und Bindestriche, am Anfang und Ende keinen Bindestrich."],
	"name-held": (name, free) => [`Der Name ${name} ist noch für ein Gerät reserviert, das das Mesh verlassen hat.`, `Wählen Sie einen anderen: ${free} ist frei.`],
	"makes-admin": ["Diese Person wird Admin und hat vollen Zugriff auf alle Geräte."],
	"name-taken": (name, free) =>
		name ? [`Ein anderes Gerät im Mesh heißt bereits ${name}.`, `Wählen Sie einen anderen Namen: ${free} ist frei.`] : ["Ein anderes Gerät im Mesh hat diesen Namen bereits."],
};
