package main

import "bytes"

// lineWriter calls a function for each line that is written to it. The line has no newline.
type lineWriter struct {
	each    func(line []byte)
	pending []byte
}

func (w *lineWriter) Write(data []byte) (int, error) {
	w.pending = append(w.pending, data...)
	for {
		line, rest, complete := bytes.Cut(w.pending, []byte("\n"))
		if !complete {
			return len(data), nil
		}
		w.each(line)
		w.pending = rest
	}
}

// flush passes on a last line that has no newline.
func (w *lineWriter) flush() {
	if len(w.pending) > 0 {
		w.each(w.pending)
		w.pending = nil
	}
}
