/* The first process of a pod collects orphans until it is asked to end. */
#include <signal.h>
#include <sys/wait.h>

int main() {
  sigset_t all;
  int received = SIGCHLD;
  sigfillset(&all);
  sigprocmask(SIG_BLOCK, &all, nullptr);
  while (received != SIGTERM && received != SIGINT) {
    while (waitpid(-1, nullptr, WNOHANG) > 0) {}
    sigwait(&all, &received);
  }
}
