/* What Debian's libstdc++ wants of glibc and musl lacks. Debian has no libstdc++ for musl, and Bun's musl build needs one. */
#include <stdlib.h>

char __libc_single_threaded = 0;

/* The destructors of thread-local objects do not run, which only leaks their memory. */
int __cxa_thread_atexit_impl(void (*destructor)(void *), void *object, void *library) { return 0; }

/* Only the unwinding of an exception asks for this, and Bun throws none. */
int _dl_find_object(void *address, void *result) { abort(); }
