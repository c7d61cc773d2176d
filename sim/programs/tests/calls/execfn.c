// Prints the path of the executable that Linux placed on the stack.
#include <stdio.h>
#include <sys/auxv.h>

int main(void) { puts((char *)getauxval(AT_EXECFN)); }
