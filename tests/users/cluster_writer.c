// Writes numbers to 64 keys through hiredis, and prints each acknowledged number. hiredis has no
// cluster support, so in the mode `aware` this program follows MOVED itself.
#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { kKeys = 64, kPortsAt = 3 };

static redisContext* context;

// Sends the command to `port`, and connects if there is no connection to it.
// Returns NULL and prints why if the connection fails.
static redisReply* Ask(int port, const char* format, ...) {
  if (context != NULL && (context->err != 0 || context->tcp.port != port)) {
    redisFree(context);
    context = NULL;
  }
  if (context == NULL) context = redisConnect("127.0.0.1", port);
  va_list words;
  va_start(words, format);
  redisReply* const reply = context->err == 0 ? redisvCommand(context, format, words) : NULL;
  va_end(words);
  if (reply == NULL) printf("error %s\n", context->errstr);
  return reply;
}

// Returns whether a replica has received the writes of the connection to `port`.
static int IsReplicated(int port) {
  redisReply* const reply = Ask(port, "WAIT 1 1000");
  if (reply == NULL) return 0;
  if (reply->type == REDIS_REPLY_ERROR) printf("error %s\n", reply->str);
  const int has_replica = reply->type == REDIS_REPLY_INTEGER && reply->integer > 0;
  freeReplyObject(reply);
  return has_replica;
}

int main(int count, char** arguments) {
  const int is_aware = strcmp(arguments[1], "aware") == 0;
  int port = atoi(arguments[kPortsAt]);
  setvbuf(stdout, NULL, _IOLBF, 0);
  for (int number = 1;; ++number) {
    redisReply* reply = NULL;
    for (;;) {
      reply = Ask(port, "SET %s:%d %d", arguments[2], number % kKeys, number);
      if (!is_aware || reply == NULL || reply->type != REDIS_REPLY_ERROR ||
          sscanf(reply->str, "MOVED %*d 127.0.0.1:%d", &port) != 1)
        break;
      freeReplyObject(reply);
    }
    if (reply == NULL) {
      port = atoi(arguments[kPortsAt + number % (count - kPortsAt)]);
      usleep(10000);
      continue;
    }
    if (reply->type == REDIS_REPLY_ERROR)
      printf("error %s\n", reply->str);
    else if (is_aware || IsReplicated(port))
      printf("%d\n", number);
    freeReplyObject(reply);
  }
}
