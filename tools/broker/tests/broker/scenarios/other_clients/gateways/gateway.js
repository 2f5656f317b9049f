// A gateway on the package mqtt. See gateway.rs.

const [host, port, version, name, points] = process.argv.slice(2);
const client = require("mqtt").connect(`mqtt://${host}:${port}`, {
  clientId: name,
  protocolVersion: version === "5" ? 5 : 4,
});

client.on("connect", () => {
  console.log("connected");
  client.subscribe("orders", { qos: 1 });
  for (let number = 0; number < Number(points); number++) {
    client.publish(`up/${name}/point/${number}`, "online", { qos: 1, retain: true });
  }
});
client.on("disconnect", (packet) => console.log(`disconnected with 0x${packet.reasonCode.toString(16)}`));
client.on("error", (error) => console.log(`disconnected by ${error.message}`));
client.on("message", (_, payload) => console.log(`heard ${payload}`));

let readings = 0;
setInterval(() => {
  const number = ++readings;
  client.publish(`up/${name}/reading`, String(number), { qos: 1 }, (error) => {
    if (!error) console.log(`acknowledged ${number}`);
  });
  console.log(`sent ${number} ${number}`);
}, 200);
