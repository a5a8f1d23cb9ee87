// Package predict compresses a desktop's pixels without loss, by predicting each from its
// neighbours. Text takes a fraction of the bytes that zstd needs, for several times its work.
//
//	. w w w w .     A tile is coded row by row, and a row that equals the one above is one decision.
//	. w w w w .     For each pixel X of another row, the first of these that is right is coded:
//	. w w w w .
//	. w w w w .     1. the colour that followed the same wide context (w and n) before,
//	. w n n w .     2. the colour that followed the same narrow context (n) before,
//	. w n X . .     3. the difference from the median edge detector of JPEG-LS (ITU-T T.87).
//
// The wide context recognises letters and icons, the narrow one edges and gradients, and the
// difference suits photographs. All decisions go through an adaptive binary range coder.
//
// The model keeps what it has learnt from one frame to the next. A Decoder must therefore get every
// frame of its Encoder, in order. Each takes 1.1 MB, and neither is safe for concurrent use.
//
// Every constant and hash here is part of the wire format. The console's decoder is
// web/app/src/desk/predict.ts, and both are tested against testdata/frames.bin.
package predict
