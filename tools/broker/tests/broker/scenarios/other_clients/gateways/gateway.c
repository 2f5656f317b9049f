// A gateway on libmosquitto. See gateway.rs.

#include <mosquitto.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { QOS = 1, KEEP_ALIVE_S = 60, FIRST_FAILURE_CODE = 0x80, READING_INTERVAL_US = 200000 };

static const char *name;
static int points;

static void on_connect(struct mosquitto *client, void *context, int code) {
    if (code != 0) {
        printf("disconnected by the CONNACK %#x\n", code);
        return;
    }
    puts("connected");

    mosquitto_subscribe(client, NULL, "orders", QOS);
    for (int number = 0; number < points; number++) {
        char topic[128];
        snprintf(topic, sizeof topic, "up/%s/point/%d", name, number);
        mosquitto_publish(client, NULL, topic, strlen("online"), "online", QOS, true);
    }
}

static void on_disconnect(struct mosquitto *client, void *context, int code) {
    printf("disconnected with %#x\n", code);
}

static void on_message(struct mosquitto *client, void *context, const struct mosquitto_message *message) {
    printf("heard %.*s\n", message->payloadlen, (const char *)message->payload);
}

static void on_publish(struct mosquitto *client, void *context, int id, int code, const mosquitto_property *properties) {
    if (code < FIRST_FAILURE_CODE) {
        printf("acknowledged %d\n", id);
    }
}

static void require(int result) {
    if (result != MOSQ_ERR_SUCCESS) {
        fprintf(stderr, "%s\n", mosquitto_strerror(result));
        exit(EXIT_FAILURE);
    }
}

int main(int count, char **arguments) {
    if (count != 6) {
        fputs("usage: gateway HOST PORT VERSION NAME POINTS\n", stderr);
        return EXIT_FAILURE;
    }
    const int version = strcmp(arguments[3], "5") == 0 ? MQTT_PROTOCOL_V5 : MQTT_PROTOCOL_V311;
    name = arguments[4];
    points = atoi(arguments[5]);
    setlinebuf(stdout);

    require(mosquitto_lib_init());
    struct mosquitto *client = mosquitto_new(name, true, NULL);
    require(mosquitto_int_option(client, MOSQ_OPT_PROTOCOL_VERSION, version));
    mosquitto_connect_callback_set(client, on_connect);
    mosquitto_disconnect_callback_set(client, on_disconnect);
    mosquitto_message_callback_set(client, on_message);
    mosquitto_publish_v5_callback_set(client, on_publish);
    require(mosquitto_connect(client, arguments[1], atoi(arguments[2]), KEEP_ALIVE_S));
    require(mosquitto_loop_start(client));

    char topic[128];
    snprintf(topic, sizeof topic, "up/%s/reading", name);
    for (int number = 1;; number++) {
        char payload[16];
        int id = 0;
        // Without a connection the call fails, but the library keeps the message for the next connection.
        mosquitto_publish(client, &id, topic, snprintf(payload, sizeof payload, "%d", number), payload, QOS, false);
        printf("sent %d %d\n", id, number);
        usleep(READING_INTERVAL_US);
    }
}
